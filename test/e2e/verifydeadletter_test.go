package e2e_test

import (
	"strings"
	"testing"
)

func TestVerifyMatchesDeadLetterOnlyWithItsOwnRow(t *testing.T) {
	t.Parallel()
	for _, contextHeaders := range []string{"true", "false"} {
		t.Run("context headers="+contextHeaders, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, setup{plain: true, table: `CREATE TABLE outbox (id int PRIMARY KEY, aggregatetype text, aggregateid text, type text, payload text);
				CREATE TABLE billing (LIKE outbox INCLUDING ALL)`})
			args := []string{
				"-table.include.list=public.outbox,public.billing", "-max.request.size=2000", "-errors.tolerance=all",
				"-errors.deadletterqueue.topic.name=" + r.slot + ".dead", "-errors.deadletterqueue.context.headers.enable=" + contextHeaders,
			}
			// These are older than the slot, and never sent.
			r.run(t, `INSERT INTO billing VALUES (1, $1, 'k', 'T', 'same'), (2, $1, 'k', 'T', 'small'), (3, NULL, 'k', 'T', 'other')`, r.types[1])
			args = append(args, "-snapshot.mode=no_data")
			r.setUp(t, args...)
			p := r.stream(t, args...)
			r.run(t, `INSERT INTO outbox VALUES (1, NULL, 'k', 'T', 'same'), (2, $1, 'k', 'T', $2), (3, NULL, 'k', 'T', 'own'), (4, 'no topic!', 'k', 'T', '')`,
				r.types[0], strings.Repeat("large", 1000))
			r.db.AwaitConfirmed(t, r.slot, p.Done())
			r.run(t, `ALTER TABLE outbox ADD note text`)
			r.audit(t, exitHuman, auditCounts{DeadLettered: 4, Missing: 2, Undecidable: 1}, args...)
		})
	}
}
