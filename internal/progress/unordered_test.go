package progress_test

import (
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/schema"
)

func TestOrderWatchReportsTheFirstUnorderedRow(t *testing.T) {
	t.Parallel()
	const null = ""
	table := &schema.Relation{Columns: []schema.Column{{Name: "position"}}}
	for name, test := range map[string]struct {
		position, orderBy string
		values            []string
		reported          []int
	}{
		"no position column":      {values: []string{"1", "2"}, reported: []int{0}},
		"older than the column":   {position: "position", values: []string{"-1", "0", "0", "1"}, reported: []int{1}},
		"never numbered":          {position: "position", values: []string{"1", null, null}, reported: []int{1}},
		"all numbered":            {position: "position", values: []string{"1", "10"}},
		"given order":             {position: "position", orderBy: "created_at", values: []string{"0", "0"}},
		"column is not published": {position: "other", values: []string{"0", "0"}},
	} {
		watch := progress.WatchOrder(table, dbstate.RowSelection{OrderBy: test.orderBy}, test.position)
		var reported []int
		for i, value := range test.values {
			datum := schema.Datum{Kind: schema.Text, Bytes: []byte(value)}
			if value == null {
				datum.Kind = schema.Null
			}
			if watch.IsFirstUnordered([]schema.Datum{datum}) {
				reported = append(reported, i)
			}
		}
		if !slices.Equal(reported, test.reported) {
			t.Errorf("%s: reported rows %v, want %v", name, reported, test.reported)
		}
	}
}
