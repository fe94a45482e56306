package relay_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/engine/pipeline"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

// wayOut are the options that a stop names, as a shell understands them.
func wayOut(t *testing.T, err error) []string {
	t.Helper()
	words := printed.Words(t, printed.Choice(t, err.Error(), "To skip this event"))
	if len(words) != 2 || words[0] != "-skip.lsn" {
		t.Fatalf("no remedy in %v", err)
	}
	return words
}

// The way out that a stop names works as it is written there, whatever the row's id is.
func TestSkipAsTheStopSays(t *testing.T) {
	t.Parallel()
	r := newRig(t, laxTable)
	run := r.start(t)
	run.streaming(t)
	r.db.Exec(t, `INSERT INTO outbox VALUES ('1', 'all', 'k', 'T', 'a'), ('2''$(echo run)', NULL, 'k', 'T', 'b'), ('3', 'all', 'k', 'T', 'c')`)
	err := run.wait(t)
	wantProblem(t, err, errclass.Human, "row 2 of transaction")
	words := wayOut(t, err)
	r.relay.Errors.Skip.Place, err = pipeline.ParsePlace(words[1])
	if err != nil {
		t.Fatal(err)
	}
	run = r.start(t)
	got := r.records(t, r.topic, 3) // the first came before the stop, and once more
	run.stop(t)
	wantTexts(t, got, "k a id=1", "k a id=1", "k c id=3")
	run.log.await(t, "event skipped;")
	if n := run.count(t, "outbox_relay_skipped_events_total"); n != 1 {
		t.Errorf("%v events were skipped", n)
	}
	r.relay.Errors.Skip = pipeline.Skip{}
	run = r.start(t)
	run.streaming(t)
	run.stop(t)
	if n := r.held(r.topic); n != 3 {
		t.Errorf("%d records, want 3: the skip was confirmed", n)
	}
}

// A skip of which nothing comes, because a later event of the transaction stops the
// relay, is not told as if the event were given up.
func TestSkipBeforeAnUnroutableRow(t *testing.T) {
	t.Parallel()
	r := newRig(t, laxTable)
	run := r.start(t)
	run.streaming(t)
	r.db.Exec(t, `INSERT INTO outbox VALUES ('1', 'all', 'k', 'T', 'a'), ('2', NULL, 'k', 'T', 'b')`)
	err := run.wait(t)
	_, lsn, _ := strings.Cut(err.Error(), "-skip.lsn '")
	lsn, _, _ = strings.Cut(lsn, "#")
	r.relay.Errors.Skip.Place, err = pipeline.ParsePlace(lsn + "#1")
	if err != nil {
		t.Fatal(err)
	}
	run = r.start(t)
	wantProblem(t, run.wait(t), errclass.Human, "row 2 of transaction")
	wantNothingSkipped(t, run)
}

func wantNothingSkipped(t *testing.T, run *running) {
	t.Helper()
	if n := run.count(t, "outbox_relay_skipped_events_total"); n != 0 || strings.Contains(fmt.Sprint(run.log), "event skipped;") {
		t.Errorf("%v events count as skipped, though nothing was given up:\n%s", n, run.log)
	}
}

// The server's first keepalive precedes the backlog, so it must not count as the end of the search.
func TestSkipWarnsOnlyAfterTheBacklog(t *testing.T) {
	t.Parallel()
	const warning = "has matched no event so far"
	r := newRig(t, laxTable)
	run := r.start(t)
	run.streaming(t)
	run.stop(t)
	r.db.Exec(t, `INSERT INTO outbox VALUES ('bad', NULL, 'k', 'T', 'a')`)
	r.relay.Errors.Skip.ID = "bad"
	run = r.start(t)
	run.log.await(t, "event skipped; remove")
	run.stop(t)
	if strings.Contains(fmt.Sprint(run.log), warning) {
		t.Error("a correct skip warns")
	}
	r.start(t).log.await(t, warning)
}
