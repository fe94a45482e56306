package setup_test

import (
	"regexp"
	"testing"
)

func TestTableBesideMessagesIsAdvisedAsAPattern(t *testing.T) {
	t.Parallel()
	const table = `"out$box+1"`
	r := newRig(t, `CREATE TABLE `+table+` (id serial, `+columns+`); CREATE PUBLICATION outbox_relay FOR TABLE `+table+` WITH (publish = 'insert')`)
	r.recordSlot()
	command := r.command + " -message.prefix.include.list outbox -slot.create "
	warning := r.find(r.check(command, 0), "table", "warning")
	command += regexp.MustCompile(`-table.include.list \S+`).FindString(warning.Message)
	r.check(command, 0)
	r.start(command)
	r.insert(table, 1, 1)
	r.awaitEvents(1, 1)
}
