package setup_test

import (
	"context"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestResendOfAnOldDeadLetterWarnsAboutTheInbox(t *testing.T) {
	t.Parallel()
	r := newShell(t, pgtest.NewDB(t))
	command := r.command + " -mode polling -errors.tolerance all -errors.deadletterqueue.topic.name dead -errors.deadletterqueue.topic.replication.factor 1"
	r.mustShell(command + ` -setup.url "$ADMIN_URL" -setup`)
	relay := r.start(command)
	r.exec(`INSERT INTO outbox (aggregatetype, aggregateid, type, payload, created_at) VALUES
		('order', 'other', 't', '1', now() - interval '500 hours'), ('or der', 'k', 't', '2', now() - interval '240 hours'), ('order', 'k', 't', '3', now())`)
	conn := r.db.Connect(t)
	wait.Until(t, timeout, "the events are confirmed", func(ctx context.Context) error {
		return conn.QueryRow(ctx, `SELECT FROM outbox_relay WHERE done = 3`).Scan()
	})
	relay.Stop(t)
	r.exec(`UPDATE outbox SET aggregatetype = 'order'`)

	for value, want := range map[string]string{
		"dead-letter":  "-resend dead-letters",
		"dead_letters": "-resend dead-letters",
		"true":         "inbox",
		"dead-letters": "The oldest of these events is 240 hours old",
	} {
		if out, err := r.shell(command + " -resend " + value); err == nil || !strings.Contains(out, want) {
			t.Errorf("-resend %s: got %v, want nothing sent, and %q:\n%s", value, err, want, out)
		}
	}
}
