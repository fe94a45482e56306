package start_test

import (
	"errors"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

const applicationWrites = `INSERT INTO outbox (id) VALUES (1); UPDATE outbox SET payload = 'x'; DELETE FROM outbox`

func TestPublicationDoesNotBreakApplicationWrites(t *testing.T) {
	t.Parallel()
	const (
		keyed       = `CREATE TABLE outbox (id int PRIMARY KEY, payload text)`
		partitioned = keyed + ` PARTITION BY LIST (id); CREATE TABLE part PARTITION OF outbox DEFAULT`
		generated   = `CREATE TABLE outbox (id int, payload text, twice int GENERATED ALWAYS AS (2 * id) STORED)`
		full        = `; ALTER TABLE outbox REPLICA IDENTITY FULL`
	)
	for name, test := range map[string]struct {
		since   int
		ddl     string
		updates bool // whether they can be published
	}{
		"primary key":                {ddl: keyed, updates: true},
		"full":                       {ddl: keyed + full, updates: true},
		"partitioned":                {ddl: partitioned, updates: true},
		"deferrable key":             {ddl: `CREATE TABLE outbox (id int PRIMARY KEY DEFERRABLE, payload text)`},
		"partition without identity": {ddl: partitioned + `; ALTER TABLE part REPLICA IDENTITY NOTHING`},
		"child without key":          {ddl: keyed + `; CREATE TABLE child () INHERITS (outbox)`},
		"generated column, full":     {since: 18, ddl: generated + full},
		"virtual column, full":       {since: 18, ddl: keyed + full + `; ALTER TABLE outbox ADD twice int GENERATED ALWAYS AS (2 * id)`},
		"generated key":              {since: 18, ddl: generated + `; ALTER TABLE outbox ADD PRIMARY KEY (twice)`},
		"generated column, not key":  {since: 18, ddl: generated + `; ALTER TABLE outbox ADD PRIMARY KEY (id)`, updates: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := pgtest.CreateDB(t, pgtest.SharedSince(t, test.since))
			db.Exec(t, test.ddl)
			cfg := config(t, db)
			cfg.PublishUpdates = true
			if err := relayOnce(within(t), cfg, newEvents()); err != nil {
				t.Fatal(err)
			}
			db.Exec(t, applicationWrites)
			if got := scan[bool](t, db, `SELECT pubupdate FROM pg_publication`); got != test.updates {
				t.Errorf("publishes updates: %t, want %t", got, test.updates)
			}
		})
	}
}

func TestAdviceToPublishTableDoesNotBreakApplicationWrites(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	cfg := config(t, db)
	cfg.CreateSlot = true
	db.Exec(t, `CREATE TABLE outbox (id int, payload text); CREATE PUBLICATION `+pgsession.Quote(cfg.Publication))
	err := relayOnce(within(t), cfg, newEvents())
	remedy, ok := errors.AsType[*replication.Remedy](err)
	if !ok {
		t.Fatalf("got %v, want advice", err)
	}
	for _, sql := range remedy.SQL {
		db.Exec(t, sql)
	}
	db.Exec(t, applicationWrites)
	if err := relayOnce(within(t), cfg, newEvents()); err != nil {
		t.Fatal(err)
	}
}
