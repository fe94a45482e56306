package database_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// The first row of such a table waits for the next catalog query, in the middle of its transaction. That is no reason to fail a shutdown.
func TestShutdownWaitsForTheVerdictOnAnIgnoredTable(t *testing.T) {
	t.Parallel()
	d := deployment.New(t, deployment.Config{FakeKafka: true, Options: []string{"table.unnamed.handling.mode=warn"}}).RecordSlot()
	d.Exec(`CREATE TABLE archive (LIKE outbox); ALTER PUBLICATION outbox_relay ADD TABLE archive`)
	d.CreateSlot()
	relay := d.Relay().Streaming(t)
	d.Exec(d.InsertSQL() + `; INSERT INTO archive SELECT * FROM outbox`)
	d.AwaitDelivery()
	relay.Stop(t)

	d.Relay().Streaming(t)
	if err := d.Judge().ExactlyOnce(); err != nil {
		t.Fatal(err)
	}
}
