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
)

// deletedSuffix ends a stored doubt, so it must not change.
const deletedSuffix = " right after they are inserted"

// DeletedDoubt is the Row.Doubt of a table that lacked a row which the stream had just carried.
func DeletedDoubt(table dbstate.Name) string {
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

// Explain adds a consequence, and the remedies. The relay cannot tell one observed deletion from a writer that deletes
// every row. Only that writer should give up slot recovery, so its options are behind the link.
func (d *Deleting) Explain(consequence string) error {
	cause := fmt.Errorf("%w, %s", d, consequence)
	if !d.Observed() {
		return fmt.Errorf("%w. Either make every writer keep its rows, or use %s with %s (see %s)",
			cause, repair.Setting("mode", string(Streams)), repair.Setting("slot.recover", "false"), repair.DeletingWritersGuide)
	}
	procedure := repair.Procedure{
		Cause: cause,
		Steps: []repair.Step{
			repair.Do("After a single deletion, such as an erasure, skip this step. " +
				"If a writer always deletes its rows, make it keep them, or follow the link instead of the next step"),
			repair.Run("To remove this stored warning once no writer deletes its rows", d.clear),
		},
		Link: repair.DeletingWritersGuide,
	}
	return procedure.Problem()
}

// Vanished is the error for rows that are deleted before polling reads them. It names no option, because a relay
// in replication mode polls too, at its first start and in a recovery.
func Vanished(table string) error {
	return &repair.Procedure{
		Cause: fmt.Errorf("events in %s are deleted before they can be polled, so they are not sent", table),
		Steps: []repair.Step{
			repair.Do(repair.StopWriters + repair.AndStopCleanup),
			repair.Do("If the relay's former slot still exists, copy it as the link describes, because a switch to replication discards its events"),
			repair.Do("Make every writer keep its rows, or let the relay switch to replication and wait until it " + repair.ModeSignal),
			repair.Do(repair.StartWriters + ". " + repair.WriteAgain),
		},
		Link: "docs/runbook.md#outboxrelayeventsvanish",
	}
}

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
func FindDeleting(ctx context.Context, conn *pgx.Conn, cfg *Config, prunerState dbstate.Name) (*Deleting, error) {
	ctx, cancel := context.WithTimeout(ctx, deletingTimeout)
	defer cancel()
	store := StoreOf(cfg)
	var rows []Row
	var suspects []dbstate.Deletions
	inspection := pgsession.Tx{ReadOnly: true, LockTimeout: time.Second, Settings: pgsession.Settings{"jit": "off"}}
	err := inspection.Run(ctx, conn, func(ctx context.Context) error {
		access, err := ReadAccess(ctx, conn, store.Table, "")
		if err == nil && access.CanRead() {
			rows, err = store.LoadSummary(ctx, conn)
		}
		if err != nil {
			return err
		}
		tables, err := Outboxes(ctx, conn, cfg, dbstate.Details{})
		if err != nil {
			return err
		}
		if suspects, err = dbstate.MostDeleted(ctx, conn, tables, maxExamined); err == nil && len(suspects) > 0 {
			suspects, err = withoutPruned(ctx, conn, prunerState, suspects)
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
		empty, err := t.IsEmpty(ctx, conn)
		if err != nil {
			return nil, err
		}
		if empty {
			return &Deleting{reason: "events seem to be deleted from " + t.String() + deletedSuffix}, nil
		}
	}
	return nil, nil
}

// withoutPruned removes the tables on which the pruner has run, because the statistics count its deletions too. If
// this role cannot read the pruner's state, that may be any of them.
func withoutPruned(ctx context.Context, conn *pgx.Conn, state dbstate.Name, tables []dbstate.Deletions) ([]dbstate.Deletions, error) {
	found, err := dbstate.Outboxes(ctx, conn, func(name dbstate.Name) bool { return name == state }, dbstate.Details{})
	switch {
	case err != nil:
		return nil, err
	case len(found) == 0:
		return tables, nil
	case !found[0].Usage || !found[0].Select:
		return nil, nil
	}
	var pruned []string
	if err := conn.QueryRow(ctx, "SELECT ARRAY(SELECT name FROM "+state.SQL()+")").Scan(&pruned); err != nil {
		return nil, fmt.Errorf("read the pruner's state: %w", err)
	}
	return slices.DeleteFunc(tables, func(t dbstate.Deletions) bool { return slices.Contains(pruned, t.String()) }), nil
}

// IsDeleting reports whether an error is about such a writer.
func IsDeleting(err error) bool { return errors.As(err, new(*Deleting)) }
