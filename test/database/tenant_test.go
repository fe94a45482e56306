package database_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestPublishingNewTenantDoesNotRestoreReadiness(t *testing.T) {
	t.Parallel()
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	const tables = `-table.include.list=(public|clone)\.outbox`
	d.Exec(`CREATE SCHEMA staging; CREATE TABLE staging.outbox (LIKE outbox INCLUDING ALL)`)
	relay := d.Relay(tables).Streaming(t)
	relay.Await(t, 0, "mode changed") // the first start polls
	relay.AwaitReady(t)
	if _, err := relay.WaitLog(d.Context(), 0, procs.All(procs.Contains("looks like an outbox"), procs.Contains("staging.outbox"))); err != nil {
		t.Errorf("the table that the list omits is not named: %v", err)
	}

	d.Exec(`CREATE SCHEMA clone; CREATE TABLE clone.outbox (LIKE outbox INCLUDING ALL);
		INSERT INTO clone.outbox (id, aggregatetype, aggregateid, type, payload)
			SELECT gen_random_uuid(), '` + d.AggregateType("public") + `', 'clone', 'created', '{}' FROM generate_series(1, 3)`)
	relay.AwaitRed(t, deployment.Timeout, "-setup")
	d.Exec(`ALTER PUBLICATION outbox_relay ADD TABLE clone.outbox`)
	wait.Until(t, deployment.Timeout, "the relay sees the table in the publication", func(context.Context) error {
		if strings.Contains(relay.Get(t, "/readyz"), "does not include") {
			return errors.New("it does not")
		}
		return nil
	})
	relay.AwaitRed(t, deployment.Timeout/10, "clone.outbox has no progress row")

	d.SetUp("'" + tables + "'")
	d.Await(`SELECT done = 3 FROM outbox_relay WHERE outbox = 'clone.outbox'::regclass`)
	relay.AwaitReady(t)
}
