package polling_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/progress/cursor"
	"github.com/outbox-relay/outbox-relay/schema"
)

// triggered is a Handler that calls a function at the row "trigger", and so between two reads.
type triggered struct {
	*collector
	trigger func() error
}

func (h triggered) Insert(rel *schema.Relation, values []schema.Datum) error {
	if string(values[0].Bytes) == "trigger" {
		if err := h.trigger(); err != nil {
			return err
		}
	}
	return h.collector.Insert(rel, values)
}

// With many gaps, a read leaves out those that were empty. So it finds a writer's new row, but not its row in a gap.
func TestReadIsRepeatedIfAWriterHasFilledAGapThatItLeftOut(t *testing.T) {
	t.Parallel()
	const gaps = 2 * cursor.FewGaps
	db := outboxDB(t)
	slow, conn := db.Connect(t), db.Connect(t)
	execute(t, slow, `BEGIN; INSERT INTO outbox VALUES ('older')`)
	execute(t, conn, gapsSQL(gaps))
	h := triggered{newCollector(), func() error {
		_, err := slow.Exec(t.Context(), `INSERT INTO outbox VALUES ('newer'); COMMIT`)
		return err
	}}
	run(t, config(t, db.DSN, "a"), newEvents(), h)
	h.want(t, numbered("", gaps)...)
	for _, id := range []string{"lists the writer", "finds the gaps empty", "trigger"} { // one read each
		write(t, conn, id)
		h.want(t, id)
	}
	h.want(t, "older", "newer")
}
