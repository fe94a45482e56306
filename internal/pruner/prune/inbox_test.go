package prune_test

import (
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/schema"
)

func TestPruningSequenceNumbersAsAnInboxIsWarnedAbout(t *testing.T) {
	t.Parallel()
	r := newRig(t, tableDDL+";"+schema.DDLInbox+`CREATE TABLE applied (LIKE inbox_position);
		CREATE TABLE counters (aggregatetype text, aggregateid text, last bigint, processed_at timestamptz);
		CREATE TABLE detailed_inbox (LIKE inbox INCLUDING INDEXES, aggregatetype text, aggregateid text, sequence bigint)`)
	inbox := func(table string) func(*prune.Config) {
		return func(c *prune.Config) {
			c.Tables = nil
			c.Inbox = prune.Inbox{Tables: []dbstate.Name{{Schema: "public", Table: table}}, Column: "processed_at", Retention: time.Hour}
		}
	}
	for _, table := range []string{"inbox_position", "applied", "counters", "inbox", "detailed_inbox"} {
		if err := r.pass(inbox(table)); err != nil {
			t.Fatal(err)
		}
	}
	for _, table := range []string{"inbox_position", "applied", "counters"} {
		r.wantWarning("remove public."+table+" from -inbox.table", inbox(table))
	}
	if log := r.log.String(); strings.Contains(log, "CREATE INDEX") || strings.Contains(log, "inbox from -inbox.table") {
		t.Errorf("the log suggests an index, or warns about a real inbox:\n%s", log)
	}
}
