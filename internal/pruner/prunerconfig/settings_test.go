package prunerconfig

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
)

func TestQuotedTableNamesKeepTheirQuotes(t *testing.T) {
	t.Parallel()
	set, s := Declare("")
	var env []string
	for _, name := range []string{"PROGRESS_TABLE", "STATE_TABLE", "TABLE_INCLUDE_LIST", "INBOX_TABLE"} {
		env = append(env, "OUTBOX_PRUNER_"+name+`="a.`+name+`"`)
	}
	if err := set.Parse(nil, env); err != nil {
		t.Fatal(err)
	}
	p := s.Prune
	got := []string{p.Progress.Table.Table, p.State.Table, p.Tables[0].Table, p.Inbox.Tables[0].Table}
	if diff := cmp.Diff([]string{"a.PROGRESS_TABLE", "a.STATE_TABLE", "a.TABLE_INCLUDE_LIST", "a.INBOX_TABLE"}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestOnlyPartitionsDropTrimsPartitions(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]bool{
		"-partitions=drop": true, "-partitions.drop": false, "-partitions=drop -partitions.drop": false, "-partitions=detach": false,
	} {
		set, s := Declare("")
		if err := set.Parse(strings.Fields(args), nil); err != nil || s.Prune.TrimPartitions != want {
			t.Errorf("%s: TrimPartitions = %t, %v", args, s.Prune.TrimPartitions, err)
		}
	}
}

func TestSlotsAndPublications(t *testing.T) {
	t.Parallel()
	set, s := Declare("")
	if err := set.Parse([]string{"-slot.name", "a,b", "-publication.name", "p,q"}, nil); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]prune.Slot{{Name: "a", Publication: "p"}, {Name: "b", Publication: "q"}}, s.Prune.Slots); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
