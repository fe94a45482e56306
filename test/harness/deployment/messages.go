package deployment

import (
	"fmt"
	"slices"
	"testing"
)

// ForMessages returns an installation without an outbox table, whose application sends logical decoding messages.
// It has the options that the manual asks for, and still needs SetUp.
func ForMessages(t *testing.T, config Config) *Deployment {
	t.Helper()
	config.Options = slices.Concat(config.Options, []string{"message.prefix.include.list=outbox"})
	d := New(t, config)
	d.Exec(`DROP PUBLICATION outbox_relay; DROP TABLE outbox`)
	d.MustShell(`sed -i '/^table.include.list=/d' ` + relayConfig)
	return d
}

// EventForm is a statement that writes the event in the relation "logged".
type EventForm string

// The forms in which the application of ForMessages can write an event. AsRow needs a table, without the ledger's trigger.
const (
	AsMessage EventForm = `SELECT pg_logical_emit_message(true, 'outbox',
		jsonb_build_object('id', event, 'aggregatetype', kind, 'aggregateid', key, 'type', 'Changed', 'payload', body)::text) FROM logged`
	AsRow EventForm = `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload) SELECT event, kind, key, 'Changed', body FROM logged`
)

// NextEventSQL writes one event, and records it in the ledger. All such events have the same key and rising versions,
// so that their order can be judged.
func (d *Deployment) NextEventSQL(form EventForm) string {
	return fmt.Sprintf(`WITH logged AS (
		INSERT INTO audit.ledger SELECT gen_random_uuid(), '%s', 'one-key', jsonb_build_object('version', count(*) + 1) FROM audit.ledger
		RETURNING *) %s`, d.AggregateType("public"), form)
}
