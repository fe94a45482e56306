package main

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// overlookedTable is the error of PostgreSQL for a table that was created at the same time as the slot.
const overlookedTable = "could not map file"

// undecodableSlotAdvice returns the statement that a relay has logged for that error, if the error still occurs.
// Such a relay keeps trying, and does not exit.
func (r *round) undecodableSlotAdvice(ctx context.Context) []string {
	for _, one := range r.relays() {
		for line := range strings.Lines(one.current().Stderr()) {
			if !strings.Contains(line, overlookedTable) {
				continue
			}
			text, _ := procs.LineField(line, "error")
			if sql := finalAdvice.FindStringSubmatch(text); sql != nil && r.slotOverlooksTable(ctx) {
				r.note("log: %s", text)
				return []string{sql[1] + sql[2]}
			}
		}
	}
	return nil
}

// slotOverlooksTable decodes a temporary copy of the slot, so that an old line of the log cannot excuse another failure.
func (r *round) slotOverlooksTable(ctx context.Context) bool {
	conn, err := pgx.Connect(ctx, r.stand.postgres.DSN(r.name))
	if err != nil {
		return false
	}
	defer conn.Close(ctx) //nolint:errcheck // the server drops the copy in any case
	_, err = conn.Exec(ctx, `SELECT count(*) FROM pg_copy_logical_replication_slot($1, $2, true) copied,
		pg_logical_slot_peek_binary_changes(copied.slot_name, NULL, NULL, 'proto_version', '1', 'publication_names', 'outbox_relay')`,
		r.name, r.name+"_probe")
	return err != nil && strings.Contains(err.Error(), overlookedTable)
}
