package database_test

import (
	"fmt"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// TestDatabaseEncoding relays from databases that are not in UTF-8. SQL_ASCII holds bytes of no encoding; such a row can
// never be sent, and is no reason to try for ever.
func TestDatabaseEncoding(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{})
	for _, encoding := range []string{"LATIN1", "SQL_ASCII"} {
		execAt(t, server.DSN("postgres"), fmt.Sprintf(`CREATE DATABASE db_%s TEMPLATE template0 ENCODING '%s' LC_COLLATE 'C' LC_CTYPE 'C'`, encoding, encoding))
	}
	t.Run("LATIN1", func(t *testing.T) {
		r := newRigOn(t, server)
		r.dsn = server.DSN("db_latin1")
		execAt(t, r.dsn, outboxTable)
		r.launch(t, "-setup").MustEnd(t, 0)
		p := r.stream(t)
		execAt(t, r.dsn+"&client_encoding=UTF8", `INSERT INTO outbox VALUES ('r1', 'all', 'Zoë', NULL, 'é')`)
		if got := r.records(t, "r1")[0]; string(got.Key) != "Zoë" || string(got.Value) != "é" {
			t.Errorf("key %q, value %q", got.Key, got.Value)
		}
		p.Stop(t)
	})
	t.Run("SQL_ASCII", func(t *testing.T) {
		r := newRigOn(t, server)
		r.dsn = server.DSN("db_sql_ascii")
		execAt(t, r.dsn, outboxTable)
		r.launch(t, "-setup").MustEnd(t, 0)
		p := r.stream(t)
		execAt(t, r.dsn, `INSERT INTO outbox VALUES ('r1', 'all', 'k', NULL, 'plain')`,
			`INSERT INTO outbox SELECT 'r2', 'all', 'k', NULL, convert_from('\xfffe', 'SQL_ASCII')`)
		p.MustEnd(t, exitHuman, "22021")
		r.records(t, "r1")
		r.launch(t).MustEnd(t, exitHuman, "22021")
	})
}

// TestTimeZones sets every zone there is to another one: a time without zone is UTC and becomes the record's, and one
// with a zone is shown in UTC.
func TestTimeZones(t *testing.T) {
	t.Parallel()
	const zone = "America/St_Johns"
	r := newRig(t, outboxTable, `ALTER TABLE outbox ADD at timestamp(3), ADD shown timestamptz(3)`)
	r.db.Exec(t, `ALTER DATABASE `+r.db.Name+` SET timezone = '`+zone+`'`)
	p := r.launchIn(t, []string{"TZ=" + zone}, "-table.field.event.timestamp", "at", "-table.fields.additional.placement", "shown:header")
	p.Await(t, 0, "streaming")
	r.db.Exec(t, `INSERT INTO outbox VALUES ('r1', 'all', 'k', NULL, NULL, '2026-01-02 03:04:05.678', '2026-01-02 08:34:05.678+05:30')`)
	rec := r.records(t, "r1")[0]
	if got, shown := rec.Timestamp.UnixMilli(), kafkatest.Header(rec, "shown"); got != 1767323045678 || shown != "2026-01-02T03:04:05.678Z" {
		t.Errorf("the record's time is %d, the header %s", got, shown)
	}
	p.Stop(t)
}

// TestExpressionThatNeverEnds has a row for which the topic's expression would try for years. It is one that cannot be
// sent, and what came before it has arrived.
func TestExpressionThatNeverEnds(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	expression := []string{"-route.topic.regex", "(?=a)(a+)+"}
	p := r.stream(t, expression...)
	execAt(t, r.db.DSN, `INSERT INTO outbox VALUES ('r1', 'aaa', 'k', 'T', 'x')`, `INSERT INTO outbox VALUES ('r2', repeat('a', 50) || 'b', 'k', 'T', 'x')`)
	r.records(t, "r1")
	p.MustEnd(t, exitHuman, "nested quantifiers", "-skip.id")
}
