package start_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/start"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// rereader is a Handler that keeps the text of a table's last column and of its default.
type rereader struct {
	replication.Handler
	texts []string
}

func (r *rereader) Begin(replication.Begin) error   { return nil }
func (r *rereader) Commit(replication.Commit) error { return nil }
func (r *rereader) Flush()                          {}

func (r *rereader) Relation(rel *schema.Relation) (bool, error) {
	r.texts = append(r.texts, *rel.Columns[len(rel.Columns)-1].Default)
	return true, nil
}

func (r *rereader) Insert(_ *schema.Relation, values []schema.Datum) error {
	r.texts = append(r.texts, string(values[len(values)-1].Bytes))
	return nil
}

// TestReadAgainAsEverBefore: neither the texts nor the time that it may take depend on the database's settings, although
// none is given at the connect, for the sake of poolers.
func TestReadAgainAsEverBefore(t *testing.T) {
	t.Parallel()
	db := pgtest.CreateDB(t, pgtest.SharedSince(t, 17))
	db.Exec(t, `CREATE TABLE outbox (id int PRIMARY KEY, payload date DEFAULT '2026-01-02'); INSERT INTO outbox VALUES (1), (2)`)
	db.Exec(t, `ALTER DATABASE `+db.Name+` SET datestyle = 'German'; ALTER DATABASE `+db.Name+` SET statement_timeout = '2s'`)
	db.Exec(t, `ALTER DATABASE `+db.Name+` SET transaction_timeout = '2s'`)
	cfg := config(t, db)
	cfg.Selection.Where = "id = 1 AND pg_sleep(3) IS NOT NULL"
	s, err := start.Again(within(t), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var r rereader
	if err := s.Run(within(t), &r); err != nil {
		t.Fatal(err)
	}
	if len(r.texts) != 2 || r.texts[0] != "2026-01-02" || r.texts[1] != "2026-01-02" {
		t.Errorf("default and value are %q", r.texts)
	}
}

func TestSnapshotFailsIfItsReadFailsAfterSomeRows(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE outbox (id int PRIMARY KEY, payload text DEFAULT ''); INSERT INTO outbox SELECT generate_series(1, 200)`)
	cfg := config(t, db)
	cfg.Selection.Where = "1 / (id - 100) IS NOT NULL"
	s, err := start.Again(within(t), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var r rereader
	err = s.Run(within(t), &r)
	if rows := len(r.texts) - 1; rows < 1 || err == nil || !strings.Contains(err.Error(), "division by zero") {
		t.Errorf("got %d rows and the error %v, want some rows and the server's error", rows, err)
	}
}
