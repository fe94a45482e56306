package check_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/setup/check"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestCheckWarnsOnlyIfItTakesTheLastFreeWalsender(t *testing.T) {
	t.Parallel()
	const subject = "postgresql.replication"
	r := newRig(t, pgtest.New(t, pgserver.Config{Settings: map[string]string{"max_wal_senders": "2"}}))
	if got := worst(t, r.run(t), subject); got.Level != check.OK || !strings.Contains(got.Message, "1 of 2 walsenders") {
		t.Errorf("with a walsender to spare, got %+v", got)
	}

	other, err := replication.Connect(pgtest.Bounded(t), &r.config.Replication.Config)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	report := r.run(t)
	if got := worst(t, report, subject); got.Level != check.Warning || !strings.Contains(got.Message, "2 of 2 walsenders") || report.ExitCode != 0 {
		t.Errorf("with the last walsender, got %+v and exit code %d", got, report.ExitCode)
	}
}
