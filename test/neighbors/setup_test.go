package neighbors_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestReadmeSetupWarnsAboutNoNeighborOnItsOwnServer(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{})
	brokers, _ := kafkatest.NewFake(t, 1, nil)
	s := newService(t, pgtest.CreateDB(t, server), brokers)
	readme := blocks(t, "README.md", "Set it up")
	local := strings.NewReplacer("db:5432/shop", fmt.Sprintf("127.0.0.1:%d/$db", server.Port()), "kafka:9092", brokers, "PASSWORD", "s3cret")
	s.writeConfig(local.Replace(readme[0]) + "web.listen-address=127.0.0.1:0")
	command := regexp.MustCompile(`.* -setup`).FindString(readme[1])
	requireNoLine(t, s.run(command, 0), `^warning.*`)

	s.exec(`INSERT INTO outbox (aggregatetype, aggregateid, type) VALUES ('order', '1', 'Placed')`)
	running := s.startRelay()
	kafkatest.Read(t, strings.Split(brokers, ","), kafkatest.Count(1), "outbox.event.order")
	requireNoLine(t, s.run(command, 0), `^warning.*`)
	requireNoLine(t, s.run(pruner+" -check", 0), `^warning.*`)
	running.Stop(t)
	requireNoLine(t, s.run(relay+" -check", 0), `other_readers|other slots are|another service's|anything else`)
}

func TestSetupWarnsBeforeItChangesWhatOthersRead(t *testing.T) {
	t.Parallel()
	const (
		tables  = `publication %s also includes the new public\.outbox_relay`
		column  = `publication %s also includes .*column.* public\.outbox\b`
		ownAll  = `CREATE PUBLICATION outbox_relay FOR ALL TABLES`
		ownList = `CREATE PUBLICATION outbox_relay FOR TABLE outbox`
		parted  = `CREATE TABLE outbox (id uuid, aggregatetype text, aggregateid text, payload jsonb) PARTITION BY LIST (aggregatetype);
			CREATE TABLE part PARTITION OF outbox DEFAULT`
	)
	own, other := createSlot("$db"), createSlot("$db_other")
	for name, tt := range map[string]struct {
		since   int // the first version of PostgreSQL
		sql     []string
		options []string
		want    []string
	}{
		"own publication of all tables, alone": {sql: []string{createOutbox, ownAll, own}},
		"own publication of all tables, shared": {
			sql: []string{createOutbox, ownAll, own, other}, want: []string{fmt.Sprintf(tables, "outbox_relay"), fmt.Sprintf(column, "outbox_relay")},
		},
		"own publication of the outbox, shared": {sql: []string{createOutbox, ownList, own, other}, want: []string{fmt.Sprintf(column, "outbox_relay")}},
		"own publication of another table, shared": {
			sql:  []string{createOutbox, createMail, `CREATE PUBLICATION outbox_relay FOR TABLE mail_outbox`, own, other},
			want: []string{`publication outbox_relay is to include public\.outbox, .*_other .*a-publication-of-its-own`},
		},
		"another publication of another table": {sql: []string{createOutbox, createMail, `CREATE PUBLICATION mail FOR TABLE mail_outbox`, other}},
		"another publication of a partition": {
			sql: []string{parted, `CREATE PUBLICATION history FOR TABLE part`}, want: []string{fmt.Sprintf(column, "history")},
		},
		"another publication of the schema, and polling": {
			since: 15, sql: []string{createOutbox, `CREATE PUBLICATION history FOR TABLES IN SCHEMA public`}, options: []string{"mode=polling"},
			want: []string{fmt.Sprintf(tables, "history"), fmt.Sprintf(column, "history")},
		},
		"another publication of some columns": {since: 15, sql: []string{createOutbox, `CREATE PUBLICATION history FOR TABLE outbox (id, payload)`}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := pgtest.Shared(t)
			if tt.since > 0 {
				server = pgtest.SharedSince(t, tt.since)
			}
			if tt.options == nil {
				tt.options = []string{"slot.recover=true"}
			}
			s := newService(t, pgtest.CreateDB(t, server), "127.0.0.1:9", tt.options...)
			s.exec(tt.sql...)
			requireLines(t, s.run(relay+" -print-ddl -database.url \"$ADMIN_URL\"", 0), `^--.*subscriber stops`, `CREATE TABLE`)
			requireLines(t, s.run(relay+" -print-ddl=migration -database.url \"$ADMIN_URL\"", 0), `^--.*subscriber stops`, `CREATE TABLE`)
			out := s.run(setup, 0)
			requireLines(t, out, append(tt.want, `^done`)...)
			if got := strings.Count(out, " subscriber stops"); got != len(tt.want) {
				t.Errorf("got %d warnings about subscribers, want %d:\n%s", got, len(tt.want), out)
			}
			requireNoLine(t, s.run(setup, 0), `subscriber stops`)
		})
	}
}

func TestSetupRejectsATableThatIsNoOutboxBeforeAnyChange(t *testing.T) {
	t.Parallel()
	const state = `SELECT concat_ws(' ', (SELECT string_agg(concat_ws(' ', relname, relnatts, relacl, obj_description(oid, 'pg_class')), ', ' ORDER BY relname)
			FROM pg_class WHERE relnamespace = 'public'::regnamespace),
		(SELECT count(*) FROM pg_publication_rel), (SELECT count(*) FROM pg_roles WHERE rolname = current_database()))`
	for _, option := range []string{"slot.recover=true", "slot.recover=false", "mode=polling"} {
		t.Run(option, func(t *testing.T) {
			t.Parallel()
			s := newPlainService(t, []string{createOutbox, createMail}, "table.include.list=public.*outbox", option)
			for range 2 { // before the first setup, and after it
				before := queryText(t, s.db, state)
				out := s.run(setup, 2)
				requireLines(t, out, `If public\.mail_outbox is not an outbox, leave it out`)
				requireNoLine(t, out, `it has .*position`)
				if after := queryText(t, s.db, state); after != before {
					t.Errorf("the database was %s, and is %s", before, after)
				}
				s.run(setup+" -table.include.list public.outbox", 0)
			}
			for _, form := range []string{"-print-ddl -mode polling -slot.recover=false", "-print-ddl=migration"} {
				out := s.run(relay+` -database.url "$ADMIN_URL" `+form, 0)
				requireLines(t, out, `^-- Warning: .*public\.mail_outbox`)
				requireNoLine(t, out, `^-- Warning: .*public\.outbox`)
			}
		})
	}
}

func TestSetupAcceptsOptionsThatNameTheColumnThatItAdds(t *testing.T) {
	t.Parallel()
	s := newPlainService(t, []string{createOutbox}, "slot.recover=true", "table.fields.additional.placement=position:header")
	requireLines(t, s.run(setup, 0), `add the column position`)
}

func TestSetupWarnsBeforeItCreatesDebeziumsDefaultPublication(t *testing.T) {
	t.Parallel()
	const hazard = `another connector would adopt it`
	s := newPlainService(t, nil, "publication.name=dbz_publication")
	requireLines(t, s.run(relay+" -print-ddl=migration", 0), `^--.*`+hazard, `CREATE PUBLICATION`)
	requireLines(t, s.run(setup, 0), `^warning.*`+hazard, `^done.*create publication`)
	requireNoLine(t, s.run(setup, 0), hazard)
}

func TestRepairsOfTheApplicationsRoleOfferASeparateOne(t *testing.T) {
	t.Parallel()
	const narrow = `If anything else uses this role, configure a separate role`
	s := newPlainService(t, []string{`CREATE ROLE $db LOGIN`, createOutbox, `ALTER TABLE outbox OWNER TO $db`,
		`ALTER TABLE outbox ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY`}, "slot.recover=true")
	requireLines(t, s.run(setup, 2), `privilege to replicate.*`+narrow, `^done.*REPLICATION`, narrow+`.*all tables`, `ALTER ROLE .* BYPASSRLS`)
	requireLines(t, s.run(relay+" -check", 2), narrow+`.*all tables.*ALTER ROLE .* BYPASSRLS`)
	requireLines(t, s.run(pruner+" -check", 2), narrow+`.*all tables.*ALTER ROLE .* BYPASSRLS`)

	s.exec(`CREATE ROLE $db_relay LOGIN BYPASSRLS`)
	separate := " -database.url '" + strings.Replace(s.db.DSN, "postgres@", "$db_relay@", 1) + "'"
	requireNoLine(t, s.run(setup+separate, 0), narrow)
}

func TestRepairOfAPublicationNamesItsOtherReadersOnce(t *testing.T) {
	t.Parallel()
	s := newPlainService(t, []string{`CREATE ROLE $db LOGIN REPLICATION`, createOutbox, `ALTER TABLE outbox REPLICA IDENTITY NOTHING`,
		`CREATE PUBLICATION shared`}, "publication.name=shared")
	out := s.run(relay+" -check", 2)
	requireLines(t, out, `primary key`, `If anything else reads this publication`, `publish = 'insert'`)
	requireNoLine(t, out, `other subscribers.*anything else reads`)
}

func TestMovingToAPublicationOfItsOwn(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]deployment.Config{
		"rows are kept":    {FakeKafka: true},
		"rows are deleted": {FakeKafka: true, DeleteRows: true, Options: []string{"slot.recover=false"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := deployment.Recommended(t, config)
			running := d.Relay().Streaming(t)
			running.AwaitSlot(t)
			d.StartWriting()
			d.AwaitDelivery()

			d.Exec(blocks(t, "docs/setup.md", "A publication of its own")[0])
			d.StopWriting()
			d.MustShell(blocks(t, "docs/recovery.md", "Draining the slot")[0])
			running.Stop(t)
			running = d.Relay("-publication.name", "relay_only").Streaming(t)
			running.AwaitSlot(t)
			d.StartWriting()
			d.AwaitDelivery()

			d.Exec(`DROP PUBLICATION outbox_relay`)
			d.AwaitDelivery()
			running.AwaitReady(t)
			d.RequireDelivered()
		})
	}
}
