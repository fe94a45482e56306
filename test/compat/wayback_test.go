package compat_test

import (
	"os"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// TestWayBackFromAPublicationOfItsOwn goes back after the outbox has left Debezium's publication, and then cleans up.
// The writers delete their rows, so nothing could replace an event that the connector skips.
func TestWayBackFromAPublicationOfItsOwn(t *testing.T) {
	t.Parallel()
	need.FullSuite(t, "Debezium")
	r := &roundTrip{migration: newMigration(t, "filtered"), t: t, dir: t.TempDir()}
	r.deleteRows = true
	r.db.Exec(t, archiveSQL+`; CREATE ROLE shop; CREATE PUBLICATION relay_only FOR TABLE outbox WITH (publish = 'insert', publish_via_partition_root = true)`)
	r.startDebezium(t)
	stopLoad := r.write(t)
	r.awaitEvents()

	r.takeOver()
	r.appendOptions(optionBlocks(t, "migrating-from-debezium.md")[0] + optionBlocks(t, "recovery.md")[0])
	r.run(`sed -i 's/^publication.name=.*/publication.name=relay_only/' outbox.conf`)
	r.run(guideCommand(t, setupCommand+"-config outbox.conf"))
	r.stopRelay(t, r.leader)
	r.leader = r.start(procs.RelayPackage, plainRelay, "streaming")
	var former string
	r.must(r.conn.QueryRow(r.ctx, `SELECT quote_ident(pubname) FROM pg_publication WHERE pubname <> 'relay_only'`).Scan(&former))
	r.db.Exec(t, `ALTER PUBLICATION `+former+` DROP TABLE outbox`)
	r.awaitEvents()

	r.releaseSlot()
	guide, err := os.ReadFile("../../docs/migrating-from-debezium.md")
	r.must(err)
	if _, wayBack, _ := strings.Cut(string(guide), "## From the relay to Debezium"); strings.Contains(wayBack, "`publication.name`") {
		r.connector.Config["publication.name"] = "relay_only"
	}
	_, err = r.worker.Stop(r.ctx)
	r.must(err)
	r.must(os.Remove(r.config.OffsetsFile()))
	r.startDebezium(t)
	r.awaitEvents()

	r.db.Exec(t, guideCommand(t, "DROP TABLE"))
	r.awaitEvents()
	stopLoad()
	r.awaitArchive()
	r.endDebezium(t, connectorStopped)
	r.requireNoReplay()
}
