package polling_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// lastColumn collects the name, type and value of each row's last column.
type lastColumn struct{ *collector }

func (c lastColumn) Insert(rel *schema.Relation, values []schema.Datum) error {
	column := rel.Columns[len(values)-1]
	c.rows <- fmt.Sprintf("%s %d %s", column.Name, column.TypeOID, values[len(values)-1].Bytes)
	return nil
}

func TestRowsAreReadWithCurrentDefinition(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	h := lastColumn{newCollector()}
	r := run(t, config(t, db.DSN, "a"), newEvents(), h)
	write(t, db.Connect(t), "1")
	h.want(t, "position 20 1")
	db.Exec(t, `ALTER TABLE outbox ADD tenant int; INSERT INTO outbox (id, tenant) VALUES ('2', 7)`)
	h.want(t, "tenant 23 7")
	db.Exec(t, `ALTER TABLE outbox ALTER tenant TYPE text; INSERT INTO outbox (id, tenant) VALUES ('3', 'x')`)
	h.want(t, "tenant 25 x")

	db.Exec(t, `ALTER TABLE outbox RENAME TO old; CREATE TABLE outbox (LIKE old INCLUDING ALL);`+insertSQL("", 10))
	if <-r.done; errclass.Reason(r.err) != "table_changed" || len(h.rows) > 0 {
		t.Errorf("%d rows of another table were read with this one's progress; error: %v", len(h.rows), r.err)
	}
}

// commitTimes collects the commit time of each row.
type commitTimes struct {
	*collector
	times chan time.Time
}

func (c commitTimes) Begin(b replication.Begin) error {
	c.times <- b.CommitTime
	return nil
}

func TestEventAgeIncludesTimeInTable(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	db.Exec(t, insertSQL("", 3))
	cfg := config(t, db.DSN, "a")
	cfg.Batch = 1
	h := commitTimes{newCollector(), make(chan time.Time, 10)}
	h.held = true
	var firstRead time.Time
	for session := range 2 {
		r := run(t, cfg, newEvents(), h)
		h.want(t, "1", "2", "3")
		if session == 0 {
			firstRead = <-h.times
		}
		for len(h.times) > 0 {
			if at := <-h.times; at.UnixMilli() > firstRead.UnixMilli() {
				t.Errorf("session %d dates a row %s after it was known to exist", session, at.Sub(firstRead))
			}
		}
		if session == 1 {
			inserted := time.Now().Truncate(time.Millisecond)
			write(t, db.Connect(t), "4")
			if at := <-h.times; at.Before(inserted) {
				t.Errorf("a new row is dated %s before its INSERT", inserted.Sub(at))
			}
		}
		r.end(t, true)
		h.collector = newCollector()
	}
}

func TestSnapshotEndIsRecordedWithFirstProgress(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	db.Exec(t, insertSQL("", 5)+`UPDATE outbox_relay SET done = 2; ALTER TABLE outbox_relay ADD CHECK (done = 2 OR NOT fresh)`)
	cfg := config(t, db.DSN, "a")
	cfg.Before, cfg.Batch = true, 1
	r := run(t, cfg, newEvents(), newCollector())
	rows(r).want(t, numbered("", 5)...)
	r.end(t, true)
}

func TestUnsentOlderRowsAreCounted(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE TABLE outbox (id text, position bigserial PRIMARY KEY);`+insertSQL("", 5))
	setUp(t, db, standard("public.outbox"))
	for _, snapshot := range []bool{false, true} { // the snapshot is requested too late
		var log bytes.Buffer
		cfg := config(t, db.DSN, "a")
		cfg.Before, cfg.Log = snapshot, zerolog.New(&log)
		r := run(t, cfg, newEvents(), newCollector())
		write(t, db.Connect(t), "new")
		rows(r).want(t, "new")
		r.end(t, true)
		if !strings.Contains(log.String(), `"rows_before":5`) || !strings.Contains(log.String(), `-resend '\"position\" <= 5'`) {
			t.Errorf("snapshot=%t: log: %s", snapshot, &log)
		}
	}
}

func TestUnloggedTableIsReported(t *testing.T) {
	t.Parallel()
	db := outboxDB(t)
	for _, persistence := range []string{"LOGGED", "UNLOGGED"} {
		db.Exec(t, `ALTER TABLE outbox SET `+persistence)
		var log bytes.Buffer
		cfg := config(t, db.DSN, "a")
		cfg.Log = zerolog.New(&log)
		run(t, cfg, newEvents(), newCollector()).end(t, true)
		if strings.Contains(log.String(), "SET LOGGED") != (persistence == "UNLOGGED") {
			t.Errorf("%s: log: %s", persistence, &log)
		}
	}
}
