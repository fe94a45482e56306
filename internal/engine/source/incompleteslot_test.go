package source

import (
	"slices"
	"testing"
)

func TestEventThatTheSlotLacksComesFirstOrStopsTheRelay(t *testing.T) {
	t.Parallel()
	const (
		insert       = `INSERT INTO outbox VALUES ('` + stuckRow + `')`
		drop         = `SELECT pg_drop_replication_slot(current_database())`
		create       = `SELECT pg_create_logical_replication_slot(current_database(), 'pgoutput')`
		unpublish    = `ALTER PUBLICATION outbox DROP TABLE outbox`
		publish      = `ALTER PUBLICATION outbox ADD TABLE outbox`
		deleteAtOnce = `INSERT INTO outbox VALUES ('deleted'); DELETE FROM outbox WHERE id = 'deleted'`
	)
	for name, test := range map[string]struct {
		whileStopped []string
		stops        bool
	}{
		"dropped slot":                    {whileStopped: []string{insert, drop}},
		"recreated slot":                  {whileStopped: []string{insert, drop, create}},
		"unpublished table":               {whileStopped: []string{unpublish, insert, publish}},
		"the table lacks the event too":   {whileStopped: []string{insert, drop, `DELETE FROM outbox`}, stops: true},
		"only the slot has another event": {whileStopped: []string{unpublish, insert, publish, deleteAtOnce}, stops: true},
		"only the slot has an event before an undecodable change": {
			whileStopped: []string{deleteAtOnce, `DROP PUBLICATION outbox`, insert, `CREATE PUBLICATION outbox FOR TABLE outbox`},
			stops:        true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newStreamRig(t, true)
			r.read(func(h *stuckHandler) {
				r.checkpointAt(0)
				r.insert(h, "acknowledged")
				r.await(`SELECT FROM outbox_relay WHERE state ? 'anchor' AND state ? 'publications'`)
			}).source.Close()
			r.await(`SELECT FROM pg_replication_slots WHERE slot_name = current_database() AND NOT active`)
			for _, sql := range test.whileStopped {
				r.db.Exec(t, sql)
			}
			if test.stops {
				r.wantStop()
				return
			}
			r.read(func(h *stuckHandler) {
				if rows := r.insert(h, "next"); !slices.Contains(rows, stuckRow) {
					t.Errorf("the next session reads %v, without the older event", rows)
				}
			})
		})
	}
}
