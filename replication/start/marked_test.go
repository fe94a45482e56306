package start_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestRestoredOutboxIsNoFirstStart(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	cfg := config(t, db)
	db.Exec(t, twoRows+"; COMMENT ON TABLE outbox IS "+pgsession.Literal(dbstate.Mark(cfg.Slot)))
	_, err := open(t, cfg)
	wantProblem(t, err, errclass.Human, "slot_missing", "events may be missing")

	db.Exec(t, "DELETE FROM outbox") // as after a dump of only the schema
	mustOpen(t, cfg)
}
