package compat_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// TestMigrationOfBothWriters follows the guide with its own blocks of options while applications write. It goes back to a
// standalone worker in both ways that the guide describes.
func TestMigrationOfBothWriters(t *testing.T) {
	t.Parallel()
	need.FullSuite(t, "Debezium")
	guide := optionBlocks(t, "migrating-from-debezium.md")
	for name, c := range map[string]struct {
		deleteRows bool
		options    string
	}{
		"rows are kept":    {false, guide[0] + guide[1]},
		"rows are deleted": {true, guide[0] + optionBlocks(t, "recovery.md")[0]},
	} {
		t.Run(name, func(t *testing.T) {
			r := &roundTrip{migration: newMigration(t, "filtered"), t: t, dir: t.TempDir()}
			r.deleteRows = c.deleteRows
			r.db.Exec(t, archiveSQL+`; CREATE ROLE shop`)
			r.startDebezium(t)
			stopLoad := r.write(t)
			r.awaitEvents()

			r.takeOver()
			r.appendOptions(c.options)
			r.run(guideCommand(t, setupCommand+"-config outbox.conf"))
			r.run(guideCommand(t, plainRelay+" -check"))
			r.stopRelay(t, r.leader)
			r.leader = r.start(procs.RelayPackage, plainRelay, "streaming")
			r.awaitEvents()

			r.releaseSlot()
			r.runGuide(t, "curl -s -X DELETE http://connect:8083/connectors/outbox/offsets", "--fail")
			r.runGuide(t, "curl -s -X PUT http://connect:8083/connectors/outbox/resume", "--fail")
			r.awaitEvents()

			r.toRelay()
			r.releaseSlot()
			_, err := r.worker.Stop(r.ctx)
			r.must(err)
			r.must(os.Remove(r.config.OffsetsFile()))
			r.startDebezium(t)
			r.awaitEvents()

			stopLoad()
			r.awaitArchive()
			r.endDebezium(t, connectorStopped)
			r.requireNoReplay()
		})
	}
}

// optionBlocks returns the blocks of a page that go into outbox.conf.
func optionBlocks(t *testing.T, page string) (blocks []string) {
	t.Helper()
	text, err := os.ReadFile("../../docs/" + page)
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile("(?s)```properties\n(.*?)```").FindAllStringSubmatch(string(text), -1) {
		blocks = append(blocks, match[1])
	}
	return blocks
}

// takeOver replaces the connector with a relay that reads its files.
func (r *roundTrip) takeOver() {
	r.t.Helper()
	r.createProgressTable(r.t, "")
	r.settle()
	r.runGuide(r.t, "curl -s -X PUT http://connect:8083/connectors/outbox/stop", "--fail")
	r.awaitGuideQuery(r.t, "SELECT active", false)
	r.must(r.load.WaitRows(r.ctx, r.load.Rows()+roundTripRows)) // neither program runs
	r.leader = r.startRelay(r.t)
	r.awaitEvents()
}

// appendOptions prints outbox.conf from the connector's files, and appends options, adapted to free ports and a topic of its own.
func (r *roundTrip) appendOptions(options string) {
	r.t.Helper()
	deadLetters := r.types[0] + ".dead"
	kafkatest.Topic(r.t, r.cluster, deadLetters, 1)
	local := strings.NewReplacer("shop-outbox.dead", deadLetters, ":9290", ":0", ":9291", ":0")
	r.must(os.WriteFile(filepath.Join(r.dir, "options"), []byte(local.Replace(options)), 0o600))
	convert := guideCommand(r.t, "outbox-relay "+takeoverArguments+" -config.print=file")
	if output, err := r.shell(r.ctx, r.t, convert+" && cat outbox.conf "+r.dir+"/options > "+r.dir+"/outbox.conf"); err != nil {
		r.t.Fatalf("%v\n%s", err, output)
	}
}

// releaseSlot follows the way back up to the steps in Kafka Connect.
func (r *roundTrip) releaseSlot() {
	r.t.Helper()
	r.run(guideCommand(r.t, plainRelay+" -resend dead-letters"))
	r.settle()
	r.stopRelay(r.t, r.leader)
	if !r.deleteRows {
		r.stopRelay(r.t, r.start(procs.RelayPackage, guideCommand(r.t, plainRelay+" -slot.recover=false"), "streaming"))
	}
	r.db.Exec(r.t, guideCommand(r.t, "UPDATE outbox_relay"))
}
