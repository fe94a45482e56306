package relay_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/cmd/outbox-relay/internal/relay"
	"github.com/outbox-relay/outbox-relay/replication"
)

// wayOut are the options that a stop names, as a shell understands them.
func wayOut(t *testing.T, err error) []string {
	t.Helper()
	_, options, _ := strings.Cut(err.Error(), "by starting once with ")
	options, _, _ = strings.Cut(options, "; or give the whole transaction up")
	out, failed := exec.Command("sh", "-c", `printf '%s\n' `+options).Output()
	words := strings.Split(strings.TrimSpace(string(out)), "\n")
	if failed != nil || len(words) != 4 || words[0] != "-skip.lsn" || words[2] != "-skip.id" {
		t.Fatalf("no way out in %v (%v)", err, failed)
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
	wantProblem(t, err, replication.Human, "row 2 of transaction")
	words := wayOut(t, err)
	r.relay.Errors.Skip.Place, err = relay.ParsePlace(words[1])
	if err != nil {
		t.Fatal(err)
	}
	r.relay.Errors.Skip.ID = words[3]
	run = r.start(t)
	got := r.records(t, r.topic, 3) // the first came before the stop, and once more
	run.stop(t)
	wantTexts(t, got, "k a id=1", "k a id=1", "k c id=3")
	run.log.await(t, "event skipped by hand")
	if n := run.count(t, "outbox_relay_skipped_events_total"); n != 1 {
		t.Errorf("%v events were skipped", n)
	}
	r.relay.Errors.Skip = relay.Skip{}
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
	r.relay.Errors.Skip.Place, err = relay.ParsePlace(lsn + "#1")
	if err != nil {
		t.Fatal(err)
	}
	run = r.start(t)
	wantProblem(t, run.wait(t), replication.Human, "row 2 of transaction")
	wantNothingSkipped(t, run)
}

func wantNothingSkipped(t *testing.T, run *running) {
	t.Helper()
	if n := run.count(t, "outbox_relay_skipped_events_total"); n != 0 || strings.Contains(fmt.Sprint(run.log), "given up; take") {
		t.Errorf("%v events count as skipped, though nothing was given up:\n%s", n, run.log)
	}
}

func TestParsePlace(t *testing.T) {
	t.Parallel()
	if got, err := relay.ParsePlace("16/B374D848#2"); err != nil || got.String() != "16/B374D848#2" {
		t.Errorf("got %v, %v", got, err)
	}
	for _, text := range []string{"x", "0/A", "0/0#1", "0/A#", "0/A#0", "0/A#-1", "0/A#x", "#1", "/"} {
		if got, err := relay.ParsePlace(text); err == nil {
			t.Errorf("%q was taken for %v", text, got)
		}
	}
}
