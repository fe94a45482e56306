package e2e_test

import (
	"strings"
	"testing"
)

func TestRowTextIsQuotedAndTruncated(t *testing.T) {
	t.Parallel()
	r := newRig(t, setup{plain: true, table: `CREATE TABLE outbox (id text, aggregatetype text, aggregateid text, type text, payload text)`})
	deadLetters := []string{"-errors.tolerance=all", "-errors.deadletterqueue.topic.name=dead." + r.types[0]}
	p := r.stream(t, deadLetters...)
	const escape = "\x1b[31m"
	huge := strings.Repeat("x", 200_000)
	r.run(t, `INSERT INTO outbox VALUES ('1', $1, 'k', 'T', 'a'), ($2, $2, 'k', 'T', 'b'), ($1, NULL, 'k', 'T', 'c')`, huge, "a\n"+escape)
	awaitBody(t, p, "/metrics", `outbox_relay_events_total\{.*order"\} 3\n`)
	resend := r.launch(t, append(deadLetters, "-resend", "true")...)
	resend.MustEnd(t, 2, "invalid topic name")
	outputs := map[string]string{"/status": p.Get(t, "/status"), "/metrics": p.Get(t, "/metrics"), "the log": p.Stderr(), "-resend": resend.Stdout()}
	for name, output := range outputs {
		if strings.Contains(output, escape) || strings.Contains(output, huge[:1000]) {
			t.Errorf("%s contains raw row text: %.2000q", name, output)
		}
	}
}
