package progress

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/replication"
)

// deletedSuffix ends a stored doubt, so it must not change.
const deletedSuffix = " right after they are inserted"

// DeletedDoubt is the Row.Doubt of a table that lacked a row which the stream had just carried.
func DeletedDoubt(table replication.Name) string {
	return "events are deleted from " + table.String() + deletedSuffix
}

// Deleting is the evidence that a writer deletes its rows right after their INSERT. It may be wrong or out of date,
// so it must not stop a relay.
type Deleting struct {
	reason string
	clear  string // the statement that removes a stored doubt, or ""
}

func (d *Deleting) Error() string { return d.reason }

// Observed reports that a relay has seen such a deletion. Otherwise the evidence is a guess from the statistics.
func (d *Deleting) Observed() bool { return d.clear != "" }

// Explain adds a consequence, and both remedies.
func (d *Deleting) Explain(consequence string) error {
	err := fmt.Errorf("%w, %s. Either make every writer keep its rows, or use %s with %s (see %s)", d, consequence,
		repair.Setting("mode", string(Streams)), repair.Setting("slot.recover", "false"), repair.DeletingWritersGuide)
	if d.clear == "" {
		return err
	}
	return repair.SQL(fmt.Errorf("%w. The relay has stored this warning in the column doubt; to remove it once no writer deletes its rows any more", err), d.clear)
}

// VanishedAdvice is the remedy for rows that are deleted before polling reads them. It names no mode, because a relay
// in replication mode polls too, at its first start and in a recovery.
const VanishedAdvice = "keep the rows and leave cleanup to outbox-pruner, or stop the writers until the relay streams from a slot " +
	"(see docs/runbook.md#outboxrelayeventsvanish); only then have the application write the lost events again"

// storedDeleting returns nil for another kind of doubt.
func (s Store) storedDeleting(doubt string) *Deleting {
	if !strings.HasSuffix(doubt, deletedSuffix) {
		return nil
	}
	return &Deleting{reason: doubt, clear: s.clearDoubtSQL()}
}

const (
	// deletingTimeout bounds FindDeleting, which precedes a start.
	deletingTimeout = 3 * time.Second
	// maxExamined bounds its queries where a cleanup job deletes from many tables.
	maxExamined = 20
)

// FindDeleting returns the evidence for the first table that has any, or nil. It takes a stored doubt, or else the statistics.
// prunerState is the pruner's state table. The connection may be closed after an error.
func FindDeleting(ctx context.Context, conn *pgx.Conn, cfg *Config, prunerState replication.Name) (*Deleting, error) {
	ctx, cancel := context.WithTimeout(ctx, deletingTimeout)
	defer cancel()
	store := StoreOf(cfg)
	var rows []Row
	var suspects []dbstate.Deletions
	var pruned []string
	inspection := pgsession.Tx{ReadOnly: true, LockTimeout: time.Second, Settings: pgsession.Settings{"jit": "off"}}
	err := inspection.Run(ctx, conn, func(ctx context.Context) error {
		access, err := ReadAccess(ctx, conn, store.Table, "")
		if err == nil && access.Exists && access.Check(ToRead) == nil {
			rows, err = store.LoadSummary(ctx, conn)
		}
		if err != nil {
			return err
		}
		matches := func(name dbstate.Name) bool { return name != store.Table && cfg.Tables.Match(name.Schema, name.Table) }
		tables, err := dbstate.Outboxes(ctx, conn, matches, dbstate.Details{Position: cfg.Position})
		if err != nil {
			return err
		}
		if suspects, err = dbstate.MostDeleted(ctx, conn, tables, maxExamined); err == nil && len(suspects) > 0 {
			pruned, err = prunedTables(ctx, conn, prunerState)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		if found := store.storedDeleting(row.Doubt); found != nil && !row.Dropped {
			return found, nil
		}
	}
	for _, t := range suspects {
		deleted, err := t.Examine(ctx, conn)
		if err != nil {
			return nil, err
		}
		// The pruner keeps the last row that a progress row covers. Without one, it may delete them all.
		tracked := slices.ContainsFunc(rows, func(row Row) bool { return row.OID == t.OID && !row.Fresh })
		emptiedByPruner := !tracked && slices.Contains(pruned, t.String())
		if deleted == dbstate.NewestDeleted || (deleted == dbstate.AllDeleted && !emptiedByPruner) {
			return &Deleting{reason: "events seem to be deleted from " + t.String() + deletedSuffix}, nil
		}
	}
	return nil, nil
}

// prunedTables returns the names of the tables on which the pruner has run, as far as this role may know.
func prunedTables(ctx context.Context, conn *pgx.Conn, state replication.Name) (names []string, _ error) {
	found, err := dbstate.Outboxes(ctx, conn, func(name dbstate.Name) bool { return name == state }, dbstate.Details{})
	if err != nil || len(found) == 0 || !found[0].Usage || !found[0].Select {
		return nil, err
	}
	if err := conn.QueryRow(ctx, "SELECT ARRAY(SELECT name FROM "+state.SQL()+")").Scan(&names); err != nil {
		return nil, fmt.Errorf("read the pruner's state: %w", err)
	}
	return names, nil
}

// IsDeleting reports whether an error is about such a writer.
func IsDeleting(err error) bool { return errors.As(err, new(*Deleting)) }
