package prune

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
	"github.com/outbox-relay/outbox-relay/internal/pruner/install"
)

// PartitionAction is what happens to an expired partition.
type PartitionAction string

// The values of -partitions.
const (
	Keep   PartitionAction = "keep" // its rows are deleted individually
	Drop   PartitionAction = "drop"
	Detach PartitionAction = "detach"
)

// partitionEvent is a value of the metric label action.
type partitionEvent string

const (
	created  partitionEvent = "made"
	dropped  partitionEvent = "dropped"
	detached partitionEvent = "detached"
)

func (a PartitionAction) event() partitionEvent {
	if a == Detach {
		return detached
	}
	return dropped
}

// preparePartitions creates the future partitions, and returns all that the pruner manages.
func (s *pass) preparePartitions(ctx context.Context) ([]catalog.Partition, error) {
	if !s.table.Partitioned || s.cfg.Partitions == Keep && s.cfg.Ahead == 0 {
		return nil, nil
	}
	parts, err := query(ctx, &s.session, func(ctx context.Context, conn *pgx.Conn) ([]catalog.Partition, error) {
		return s.table.Partitions(ctx, conn, s.cfg.zone())
	})
	if err != nil {
		return nil, err
	}
	if err := s.checkOwnership(parts); err != nil || s.cfg.DryRun || s.cfg.Ahead == 0 {
		return parts, err
	}
	return parts, s.exclusively(ctx, func(ctx context.Context) error {
		s.createPartitions(ctx, parts)
		return nil
	})
}

// checkOwnership suggests no GRANT statement, because the owner may be an administrator.
func (s *pass) checkOwnership(parts []catalog.Partition) error {
	ownsAll := !slices.ContainsFunc(parts, func(part catalog.Partition) bool { return !part.Owned })
	if s.table.OwnerMember || ownsAll && s.cfg.Partitions == Drop && s.cfg.Ahead == 0 {
		return nil
	}
	return errclass.Configuration.Problem("partition", "cannot manage the partitions of %s without the privileges of its owner %s; "+
		"let an ordinary role own the partitions and the table, and grant that role to %s",
		s.table.Name, pgsession.Quote(s.table.Owner), pgsession.Quote(s.conn.Config().User))
}

// setOwnerRole is a statement that switches the transaction to the table's owner.
func (s *pass) setOwnerRole() string {
	return "SET LOCAL ROLE " + pgsession.Quote(s.table.Owner) + "; "
}

// westernmostOffset is how long after UTC a local time has passed in every time zone.
const westernmostOffset = 12 * time.Hour

// expired reports whether the partition's range ended before the cutoff.
func (s *pass) expired(part catalog.Partition) bool {
	end := part.To
	if part.Naive && s.cfg.Zone == nil && s.target.ageBy != ByColumn {
		end = end.Add(westernmostOffset)
	}
	return !end.After(s.cutoff())
}

// prunePartitions removes expired partitions, and returns the leaves whose rows are deleted individually:
// those without an upper bound, those that cannot be dropped because some row must stay, and those to trim.
//
// The application's writers queue behind a lock request, so the first lock timeout ends all attempts of this pass.
// Any other obstacle concerns only its own partition.
func (s *pass) prunePartitions(ctx context.Context, parts []catalog.Partition, leaves []uint32) []uint32 {
	if s.cfg.Partitions == Keep {
		return leaves
	}
	for _, part := range parts {
		if !s.expired(part) && s.cfg.TrimPartitions {
			continue
		}
		if s.expired(part) && !isLocked(s.held) && !errors.Is(s.held, errSlowInspect) {
			if kept := s.removePartition(ctx, part); kept && s.cfg.Partitions == Drop {
				continue
			}
		}
		leaves = slices.DeleteFunc(leaves, func(leaf uint32) bool { return slices.Contains(part.Leaves, leaf) })
	}
	return leaves
}

// removePartition drops or detaches a partition. kept reports that it stays because of its rows.
func (s *pass) removePartition(ctx context.Context, part catalog.Partition) (kept bool) {
	detach := "ALTER TABLE " + s.table.SQL() + " DETACH PARTITION " + part.SQL()
	if part.DetachPending {
		s.deferPartition(ctx, errclass.Human.Problem("partition", "%w", repair.SQL(
			fmt.Errorf("cannot %s partition %s: a DETACH PARTITION CONCURRENTLY has not finished; "+
				"if it was interrupted, make the partition a separate table, which the pruner leaves to you", s.cfg.Partitions, part),
			repair.WithLockTimeout(detach+" FINALIZE"))))
		return false
	}
	attemptWith := func(inspect inspection, remove string) error {
		return s.scan(ctx, func(ctx context.Context) (err error) {
			if kept, err = inspect(ctx, part); err != nil || kept {
				return err
			}
			_, err = s.conn.Exec(ctx, remove)
			return err
		})
	}
	attempt := func(remove string) error {
		if err := attemptWith(s.inspectBesideWriters, remove); !errors.Is(err, errWritersWait) {
			return err
		}
		return attemptWith(s.inspectBeforeWriters, remove)
	}
	remove := "DROP TABLE " + part.SQL()
	if s.cfg.Partitions == Detach {
		remove = s.setOwnerRole() + detach
	}
	err := attempt(remove)
	if hasCode(err, dependentObjects) && s.table.OwnerMember {
		// A foreign key to the table depends on each partition. DETACH releases it, unless a row is still referenced.
		err = attempt(s.setOwnerRole() + detach + "; SET LOCAL ROLE NONE; " + s.asOwnerOf(part) + remove)
	}
	switch {
	case err != nil:
		s.deferPartition(ctx, s.explainObstacle(part, err))
		return errors.Is(err, errSlowInspect) // without its rows, it is read faster
	case kept:
		if !s.once("partition " + part.String()) {
			break
		}
		s.log.Warn().Stringer("table", s.table.Name).Stringer("partition", part).
			Msg("keeping expired partition: it has rows that are still needed or whose delivery is not proven")
	default:
		event := s.cfg.Partitions.event()
		s.recordPartition(part, event).Msg("partition " + string(event))
	}
	return kept
}

// The SQLSTATEs with which other objects prevent the removal of a partition.
const (
	dependentObjects    = "2BP01"
	foreignKeyViolation = "23503"
)

// explainObstacle says why a partition could not be removed, and what resolves it.
func (s *pass) explainObstacle(part catalog.Partition, err error) error {
	err = fmt.Errorf("%s partition %s: %w", s.cfg.Partitions, part, err)
	server, _ := errors.AsType[*pgconn.PgError](err)
	switch {
	case errors.Is(err, errSlowInspect):
		return errclass.Transient.Problem("lock", "%w", err)
	case hasCode(err, sqlstate.InsufficientPrivilege) && !isRowSecurity(err) && !part.Owned && len(s.readers) > 0:
		progress := s.cfg.Progress.Table
		return errclass.Of(err).Problem("partition", "%w", repair.SQL(
			fmt.Errorf("%w; the pruner reads the partition as role %s, which must be able to read %s too", err, pgsession.Quote(s.table.Owner), progress),
			repair.GrantSchema(progress.Schema, s.table.Owner), repair.GrantTable(install.ProgressPrivileges, progress.SQL(), s.table.Owner)))
	case hasCode(err, foreignKeyViolation):
		return errclass.Human.Problem("partition", "%w", explainReference(err, "the partition"))
	case hasCode(err, dependentObjects) && !s.table.OwnerMember:
		return errclass.Human.Problem("partition", "%w: %s; drop these objects, or, for a foreign key, grant the table's owner %s to %s so that it can detach the partition first",
			err, server.Detail, pgsession.Quote(s.table.Owner), pgsession.Quote(s.conn.Config().User))
	case hasCode(err, dependentObjects):
		return errclass.Human.Problem("partition", "%w: %s; drop these objects, or use %s",
			err, server.Detail, repair.Setting("partitions", "detach"))
	}
	return errclass.Of(err).Problem("partition", "%w", err)
}

// explainReference adds the remedy to a foreign key violation. It omits the server's detail, which would quote a key.
func explainReference(err error, referenced string) error {
	server, _ := errors.AsType[*pgconn.PgError](err)
	return fmt.Errorf("%w; delete the rows of %s.%s that reference %s, or drop that foreign key", err, server.SchemaName, server.TableName, referenced)
}

// asOwnerOf returns the statement, if one is needed, that gives the transaction the privileges of the partition's owner.
func (s *pass) asOwnerOf(part catalog.Partition) string {
	if part.Owned {
		return ""
	}
	return s.setOwnerRole()
}

// deferPartition leaves a failed partition change to the next pass.
func (s *pass) deferPartition(ctx context.Context, err error) {
	s.cfg.Metrics.failures.WithLabelValues("partition").Inc()
	problem, classified := errors.AsType[*errclass.Problem](err)
	switch {
	case isLocked(err):
		blockers := pgsession.TableBlockers(ctx, s.conn, s.table.SQL(), pgsession.AccessExclusive)
		problem = &errclass.Problem{Reason: "lock", Err: blockers.Explain(fmt.Errorf("%w; a transaction holds the table locked", err))}
	case !classified:
		problem = &errclass.Problem{Reason: "partition", Err: err}
	}
	s.hold(problem)
}

// recordPartition counts a partition change and begins its log entry.
func (s *pass) recordPartition(part catalog.Partition, event partitionEvent) *zerolog.Event {
	s.cfg.Metrics.partitions.WithLabelValues(s.table.String(), string(event)).Inc()
	return s.log.Info().Stringer("table", s.table.Name).Stringer("partition", part).Time("from", part.From).Time("to", part.To)
}
