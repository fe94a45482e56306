package setup_test

import (
	"strings"
	"testing"
)

const stopAtUpdates = "-table.op.invalid.behavior fatal"

func TestFatalUpdatesNeedAPublicationWithUpdates(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), "")
	d.setUp("", 0, "create publication")
	d.startUntilStreaming().Stop(t)
	command := d.command + " " + stopAtUpdates
	for options, cause := range map[string]string{"": "does not publish updates", " -mode polling": "polling does not see one"} {
		if out := d.mustShell("timeout 30 " + command + options + "; echo exit code $?."); !strings.Contains(out, cause) || !strings.Contains(out, "exit code 2.") {
			t.Errorf("want exit code 2 and %q:\n%s", cause, out)
		}
	}
	d.repair(d.check(command, 2), "publication")
	d.check(command, 0)
	d.setUp(stopAtUpdates, 0, unchanged)
}

func TestFatalUpdatesNeedAReplicaIdentity(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), "CREATE TABLE outbox (id uuid NOT NULL, aggregatetype text, aggregateid text, type text, payload jsonb)")
	d.setUp(stopAtUpdates, 2, "Give each outbox table a replica identity")
	d.exec("UPDATE outbox SET type = NULL") // the application's updates still work
}

func TestSetupPublishesUpdatesIfTheyAreFatal(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), "")
	d.setUp(stopAtUpdates, 0, "create publication")
	d.await("updates are published", `SELECT FROM pg_publication WHERE pubupdate`)
}
