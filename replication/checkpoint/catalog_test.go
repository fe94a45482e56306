package checkpoint

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// tenantSession is a session that has already looked at the catalog when the table tenant is created.
type tenantSession struct {
	runner
	t      *testing.T
	server *pgtest.DB
	tenant uint32
	end    pglogrepl.LSN // after the last streamed row, which is acknowledged
}

func newTenantSession(t *testing.T) *tenantSession {
	t.Helper()
	db, c, stream := streamedDB(t)
	tables, err := dbstate.ParseList("public.outbox,public.tenant")
	if err != nil {
		t.Fatal(err)
	}
	c.Tables, c.Recover, c.Owner = &dbstate.Filter{IncludeTables: tables}, true, "relay"
	session, err := Open(t.Context(), c.Config, stream)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(session.Close)
	session.overviewAt = time.Now().Add(time.Hour)

	s := &tenantSession{t: t, server: db, end: storedLimit}
	s.runner = runner{Session: session, acked: func() pglogrepl.LSN { return s.end }}
	addCheckpointedTable(t, db, "tenant")
	if err := db.Connect(t).QueryRow(t.Context(), `SELECT 'tenant'::regclass::oid`).Scan(&s.tenant); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *tenantSession) deliver(table string, position int) {
	s.t.Helper()
	s.server.Exec(s.t, `INSERT INTO `+table+` DEFAULT VALUES`)
	rel := &schema.Relation{OID: s.tenant, Columns: []schema.Column{{Name: progress.DefaultPosition}}}
	if _, err := s.Delivered(rel, []schema.Datum{{Kind: schema.Text, Bytes: []byte(strconv.Itoa(position))}}, s.end); err != nil {
		s.t.Fatal(err)
	}
	s.end++
}

func (s *tenantSession) shutDown(ctx context.Context) error { return s.Flush(ctx, s.end, true) }

func (s *tenantSession) requireStored(position int) {
	s.t.Helper()
	var done int
	err := s.server.Connect(s.t).QueryRow(s.t.Context(), `SELECT done FROM outbox_relay WHERE outbox = $1::oid`, s.tenant).Scan(&done)
	if confirmable := s.Confirmable(s.end); err != nil || done != position || confirmable != s.end {
		s.t.Errorf("got the checkpoint %d, the slot at %s and the error %v; want %d and %s", done, confirmable, err, position, s.end)
	}
}

// Otherwise the next start takes the row for one that the stream did not carry, and begins a recovery.
func TestSlotPassesTheFirstRowOfANewTableOnlyWithItsCheckpoint(t *testing.T) {
	t.Parallel()
	for name, store := range map[string]func(*tenantSession, context.Context) error{
		"before a crash": (*tenantSession).step,
		"at a shutdown":  (*tenantSession).shutDown,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newTenantSession(t)
			s.deliver("tenant", 1)
			if err := store(s, t.Context()); err != nil {
				t.Fatal(err)
			}
			s.requireStored(1)
		})
	}
}

func TestTableThatCannotBeTrackedIsSoughtOnceAndAtTheShutdown(t *testing.T) {
	t.Parallel()
	s := newTenantSession(t)
	s.server.Exec(t, `ALTER TABLE tenant RENAME TO unlisted`)
	var surveys []time.Time
	for position := 1; position <= 2; position++ {
		s.deliver("unlisted", position)
		if err := s.step(t.Context()); err != nil {
			t.Fatal(err)
		}
		surveys = append(surveys, s.surveyedAt)
	}
	if !surveys[0].Equal(surveys[1]) || s.Confirmable(s.end) != s.end {
		t.Errorf("got surveys at %v and the slot at %s, want one survey and %s", surveys, s.Confirmable(s.end), s.end)
	}

	s.server.Exec(t, `ALTER TABLE unlisted RENAME TO tenant`)
	if err := s.shutDown(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.requireStored(2)
}
