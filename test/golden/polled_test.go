package golden_test

import (
	"context"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// onlyInTheWAL are the cases of which a SELECT shows something else than the WAL, and what that is.
var onlyInTheWAL = map[string]string{
	"logical-message-outbox":     "messages",
	"op-invalid-value":           "an UPDATE",
	"op-key-change-toast-expand": "an UPDATE",
	"op-truncate-captured":       "a TRUNCATE",
	"op-update-warn":             "an UPDATE",
	"payload-key-schema":         "rows of many tables in the order of their commits",
	"payload-key-string-address": "rows of many tables in the order of their commits",
	"publication-inserts-only":   "a publication without the UPDATE",
	"snapshot-types":             "a snapshot, then the slot",
	"tables-regex":               "a table that matches the list by its upper case",
	"tx-large":                   "a transaction that the server spills",
}

// behindTheSource finds the cases about what happens to a row once it is read, whatever has read it.
var behindTheSource = regexp.MustCompile(`^(conv|expand|ext|field|option|place|predicate|route|schema|snake|tombstone|tracing)\b`)

// TestGoldensPolled plays the cases about tables and values with -mode polling: the records are the same, byte for byte.
func TestGoldensPolled(t *testing.T) {
	for _, c := range load(t, "testdata") {
		if onlyInTheWAL[c.name] != "" || behindTheSource.MatchString(c.name) {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			want := c.expected(t)
			p := newPlay(t, c)
			p.needServer(t)
			p.polled = true
			p.args = append(p.args, "-mode", "polling")
			p.run(t)
			p.judge(t, want)
		})
	}
}

// setUp makes what polling needs, for all tables of the case.
func (p *play) setUp(t *testing.T) {
	t.Helper()
	var tables, form string
	if err := p.db.Connect(t).QueryRow(p.ctx, `SELECT string_agg('public.' || relname, ','), CASE WHEN bool_or(relkind = 'p') THEN 'partitioned' ELSE 'plain' END FROM pg_class
		WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'p') AND NOT relispartition AND relname LIKE 'outbox%'`).Scan(&tables, &form); err != nil {
		t.Fatal(err)
	}
	if err := procs.SetUpPolling(p.ctx, proctest.Build(t, procs.RelayPackage), p.db.DSN, p.slot, "-table.include.list", tables, "-print-ddl="+form); err != nil {
		t.Fatal(err)
	}
}

// awaitNoted waits until the progress table says that all rows are relayed, or the relay has ended.
func (p *play) awaitNoted(t *testing.T) {
	t.Helper()
	conn := p.db.Connect(t)
	err := wait.Poll(p.ctx, 20*time.Millisecond, func(ctx context.Context) error {
		if !p.relay.Running() {
			return nil
		}
		var left int
		err := conn.QueryRow(ctx, `SELECT count(*) FROM outbox_relay
			WHERE least(done, gap_lo[1] - 1) < pg_sequence_last_value(pg_get_serial_sequence(outbox::text, 'position')::regclass)`).Scan(&left)
		if err == nil && left > 0 {
			err = fmt.Errorf("%d tables are not read to their end", left)
		}
		return err
	})
	if err != nil {
		t.Fatalf("wait until everything is relayed: %v", err)
	}
}
