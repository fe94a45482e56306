package deleting_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

// A database from a template has the progress rows of the template's relay, but needs another slot name.
func TestCopiedDatabaseKeepsItsFirstEvents(t *testing.T) {
	t.Parallel()
	r := setUp(t, false)
	name := deployment.Query[string](r.Deployment, `SELECT current_database()::text`)
	r.MustShell(`psql '` + r.Server.DSN("template1") + `' -X -v ON_ERROR_STOP=1 ` +
		`-c 'ALTER DATABASE ` + name + ` RENAME TO base' -c 'CREATE DATABASE ` + name + ` TEMPLATE base'`)
	r.writeEvent()

	options := strings.Fields("-slot.name acme -publication.name acme")
	output := r.run(exitConfig, append(options, "-setup", "-setup.url", r.AdminURL())...) // as a new relay, it would pass over the event
	requireInOrder(t, output, "or copied its database", "run:")
	r.Exec(printed.SQL(t, output))
	r.stream(options...)
	r.RequireDelivered()
}
