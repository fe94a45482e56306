package verify_test

import (
	"slices"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/verify"
)

// bookmarkedModel is a table whose progress row has the bookmark of an earlier redrive.
type bookmarkedModel struct {
	deadLetterModel
	bookmark string
}

func (m bookmarkedModel) Bookmarks() []string { return []string{m.bookmark} }

// redriveWhile calls write between the listing of the dead-letter topic and the snapshot. It sends what the plan
// selects, and returns the plan.
func (m bookmarkedModel) redriveWhile(t *testing.T, write func()) *verify.Plan {
	t.Helper()
	redrive, err := verify.NewRedrive(t.Context(), m.config(oneChunk))
	if err != nil {
		t.Fatal(err)
	}
	write()
	plan, err := redrive.Plan(t.Context(), m)
	if err != nil {
		t.Fatal(err)
	}
	m.resend(m.selected(plan))
	return plan
}

// writeListedDeadLetter inserts a row that becomes a dead letter, and that the progress row lists.
func (m bookmarkedModel) writeListedDeadLetter(key int) {
	m.deadLetter(m.insert(key))
	row := &m.rows[len(m.rows)-1]
	row.OpenAt = row.Rank
}

func TestRedriveDoesNotDoubtAKeyThatTheLastOneSettled(t *testing.T) {
	t.Parallel()
	m := bookmarkedModel{deadLetterModel: newDeadLetterModel()}
	m.bookmark = m.redriveWhile(t, func() {
		m.deliver(m.insert(1))
		m.now = m.now.Add(-time.Second) // both events have one timestamp
		m.writeListedDeadLetter(1)
	}).Bookmark()
	m.rows[1].OpenAt = 0 // the redrive closes the dead letter
	m.rows = m.rows[1:]  // and the pruner deletes the older row

	if plan := m.redriveWhile(t, func() {}); plan.Doubtful > 0 || plan.DeadLetters > 0 || m.staleKeys() > 0 {
		t.Errorf("the plan has %d dead letters and names %v, and %d keys are stale", plan.DeadLetters, plan.DoubtfulKeys, m.staleKeys())
	}
}

func TestBookmarkStopsBeforeADeadLetterThatTheSnapshotLacks(t *testing.T) {
	t.Parallel()
	m := bookmarkedModel{deadLetterModel: newDeadLetterModel()}
	var invisible verify.Row
	m.bookmark = m.redriveWhile(t, func() {
		m.writeListedDeadLetter(1)
		invisible = m.insert(2)
		m.deadLetter(invisible)
		m.writeListedDeadLetter(3)
		m.rows = slices.Delete(m.rows, 1, 2)
	}).Bookmark()
	m.rows[0].OpenAt, m.rows[1].OpenAt = 0, 0
	m.rows = slices.Insert(m.rows, 1, invisible) // it is never listed, so only the topic knows of it

	if got := ids(m.selected(m.redriveWhile(t, func() {}))); !slices.Equal(got, []string{string(invisible.ID)}) {
		t.Errorf("the next redrive selects %v, want only %s", got, invisible.ID)
	}
}

// severalBookmarks has the bookmark of each of a relay's tables.
type severalBookmarks struct {
	deadLetterModel
	bookmarks []string
}

func (m severalBookmarks) Bookmarks() []string { return m.bookmarks }

func TestBookmarkHidesADeadLetterOnlyIfAllTablesHaveItForThisTopic(t *testing.T) {
	t.Parallel()
	m, deletedTopic := newDeadLetterModel(), newDeadLetterModel()
	deletedTopic.now = m.now.Add(-time.Hour)
	bookmarkAfterDeadLetter := func(m deadLetterModel) string {
		m.deadLetter(m.insert(1))
		_, plan := m.plan(t, oneChunk)
		return plan.Bookmark()
	}
	current, outdated := bookmarkAfterDeadLetter(m), bookmarkAfterDeadLetter(deletedTopic)
	for name, test := range map[string]struct {
		bookmarks []string
		want      int
	}{
		"all tables":      {[]string{current, current}, 0},
		"one table":       {[]string{current, ""}, 1},
		"recreated topic": {[]string{outdated}, 1},
	} {
		redrive, err := verify.NewRedrive(t.Context(), m.config(oneChunk))
		if err != nil {
			t.Fatal(err)
		}
		if plan, err := redrive.Plan(t.Context(), severalBookmarks{m, test.bookmarks}); err != nil || plan.DeadLetters != test.want {
			t.Errorf("%s: got %+v, %v; want %d dead letters", name, plan, err, test.want)
		}
	}
}
