package database_test

import (
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestOversizedRowIsNamedWithoutBeingLoaded(t *testing.T) {
	t.Parallel()
	for mode, options := range map[string][]string{
		"stream":   nil,
		"snapshot": {"-snapshot.mode", "initial"},
		"polling":  {"-mode", "polling"},
	} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, outboxTable)
			switch mode {
			case "stream":
				r.stream(t).Stop(t)
			case "polling":
				if err := procs.SetUpPolling(wait.Context(t, patience), proctest.Build(t, procs.RelayPackage), r.dsn, r.db.Name); err != nil {
					t.Fatal(err)
				}
			}
			r.insert(t, "r1")
			execAt(t, r.db.DSN, `INSERT INTO outbox VALUES ('huge', 'all', 'k', 'T', repeat(repeat('x', 1000), 100000))`)
			r.insert(t, "r3")
			r.launch(t, options...).MustEnd(t, exitHuman, "100000000 bytes", "-max.row.size", "-skip.id huge")

			p := r.stream(t, append(options, "-skip.id", "huge")...)
			if got := ids(r.records(t, "r1", "r3")); slices.Contains(got, "huge") {
				t.Errorf("records %v include the oversized row", got)
			}
			if peak, err := p.PeakRSS(); err != nil || peak > 90<<20 {
				t.Errorf("the relay used %d MB (%v)", peak>>20, err)
			}
			p.Stop(t)
		})
	}
}

func TestOversizedValueMattersOnlyIfTheRecordNeedsIt(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	options := []string{"-max.row.size", "1M", "-errors.tolerance", "all", "-errors.deadletterqueue.topic.name", "dead"}
	p := r.stream(t, append(options, "-message.prefix.include.list", "outbox")...)
	execAt(t, r.db.DSN,
		`SELECT pg_logical_emit_message(true, 'other', repeat('x', 2 << 20))`,
		`INSERT INTO outbox VALUES ('unused', 'all', 'k', repeat('x', 2 << 20), 'small')`,
		`INSERT INTO outbox VALUES ('huge', 'all', 'k', 'T', repeat('x', 2 << 20))`)
	p.MustEnd(t, exitHuman, "-max.row.size", "huge") // a dead letter would lack the payload
	if got := r.records(t, "unused")[0].Value; string(got) != "small" {
		t.Errorf("got value %q", got)
	}
	r.launch(t, append(options, "-resend", "true", "-resend.confirm")...).MustEnd(t, exitHuman, "-max.row.size", "huge")
}
