package database_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

const (
	addRegion    = `ALTER TABLE outbox ADD region text DEFAULT 'north'`
	regionHeader = "-table.fields.additional.placement=region:header"
	renameKey    = `ALTER TABLE outbox RENAME aggregateid TO entity`
	entityKey    = "-table.field.event.key=entity"

	ignoreMissing   = "-table.field.additional.missing=ignore"
	previousOptions = "Restart with the options from before the column change"
)

// eventIn inserts by the order of the columns, which a rename does not change.
func eventIn(table, id string) string {
	return `INSERT INTO ` + table + ` VALUES ('` + id + `', 'all', 'k', 'Created', 'x')`
}

// requireEvents waits for r2, and compares each record's id, key, value and header region.
func (r *rig) requireEvents(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	for _, rec := range r.records(t, "r2") {
		fields := []string{kafkatest.Header(rec, "id"), string(rec.Key), string(rec.Value), kafkatest.Header(rec, "region")}
		got = append(got, strings.TrimSpace(strings.Join(fields, " ")))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("records (-want +got):\n%s", diff)
	}
}

func TestColumnsChangeTogetherWithTheirOptions(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name      string
		ddl       string
		into      string
		migration string
		options   string
		want      []string
	}{
		{
			name: "header and timestamp added", ddl: outboxTable, into: "outbox",
			migration: addRegion + `, ADD happened timestamp DEFAULT now()`,
			options:   regionHeader + " -table.field.event.timestamp=happened",
			want:      []string{"r1 k x", "r2 k x north"},
		},
		{
			name: "envelope field and schema version added", ddl: outboxTable, into: "outbox",
			migration: addRegion + `, ADD version int DEFAULT 2`,
			options: "-table.fields.additional.placement=region:envelope -table.field.event.schema.version=version " +
				"-value.converter=json -value.converter.schemas.enable=false",
			want: []string{`r1 k {"payload":"x"}`, `r2 k {"payload":"x","region":"north"}`},
		},
		{
			name: "key renamed after an earlier drop", into: "outbox",
			ddl:       strings.Replace(outboxTable, "(id", "(unused int, id", 1) + `; ALTER TABLE outbox DROP unused`,
			migration: renameKey, options: entityKey,
			want: []string{"r1 k x", "r2 k x"},
		},
		{
			name: "last column renamed, and another added", ddl: outboxTable, into: "outbox",
			migration: `ALTER TABLE outbox RENAME payload TO body; ` + addRegion,
			options:   regionHeader + " -table.field.event.payload=body",
			want:      []string{"r1 k x", "r2 k x north"},
		},
		{
			name: "inheritance child", ddl: outboxTable + `; CREATE TABLE child () INHERITS (outbox)`, into: "child",
			migration: addRegion, options: regionHeader,
			want: []string{"r1 k x", "r2 k x north"},
		},
		{
			name: "partition that the table list matches", into: "outbox",
			ddl:       outboxTable + ` PARTITION BY RANGE (id); CREATE TABLE outbox_1 PARTITION OF outbox DEFAULT`,
			migration: renameKey + "; " + addRegion,
			options:   entityKey + " " + regionHeader + " -table.include.list=public.outbox.*",
			want:      []string{"r1 k x", "r2 k x north"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, c.ddl)
			r.stream(t).Stop(t)
			// The first event is deleted, so that only the WAL has it.
			execAt(t, r.db.DSN, eventIn(c.into, "r1"), `TRUNCATE outbox`, c.migration, eventIn(c.into, "r2"))
			p := r.stream(t, strings.Fields(c.options)...)
			p.Await(t, 0, "relaying rows from before a column change")
			r.requireEvents(t, c.want...)
			p.Stop(t)
		})
	}
}

func TestRenameUnderARunningRelayNeedsOneRestart(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	p := r.stream(t)
	execAt(t, r.db.DSN, renameKey, eventIn("outbox", "r1"))
	p.MustEnd(t, exitConfig, "Correct those options or the table")
	execAt(t, r.db.DSN, `ALTER TABLE outbox RENAME entity TO aggregateid`, eventIn("outbox", "r2"))
	p = r.stream(t)
	r.requireEvents(t, "r1 k x", "r2 k x")
	p.Stop(t)
}

func TestUncertainColumnsStopAtTheOldRow(t *testing.T) {
	t.Parallel()
	const blame = "the options fit table public.outbox, but not a row"
	t.Run("key from a new column", func(t *testing.T) {
		t.Parallel()
		r := newRig(t, outboxTable)
		r.stream(t).Stop(t)
		execAt(t, r.db.DSN, eventIn("outbox", "r1"), `ALTER TABLE outbox ADD entity text DEFAULT 'new'`, eventIn("outbox", "r2"))
		r.launch(t, entityKey).MustEnd(t, exitConfig, blame, "it lacks entity", previousOptions)
		r.stream(t)
		r.requireEvents(t, "r1 k x", "r2 k x")
	})
	t.Run("last column renamed, and an earlier one published", func(t *testing.T) {
		t.Parallel()
		server := pgtest.New(t, pgserver.Config{Major: max(15, pgtest.Shared(t).Major())})
		r := newRigOn(t, server, outboxTable, addRegion, `ALTER TABLE outbox ADD secret text DEFAULT 'private'`,
			`CREATE PUBLICATION outbox_relay FOR TABLE outbox (id, aggregatetype, aggregateid, type, payload, secret)`)
		r.stream(t, "-slot.create").Stop(t)
		execAt(t, r.db.DSN, eventIn("outbox", "r1"), `ALTER PUBLICATION outbox_relay SET TABLE outbox`,
			`ALTER TABLE outbox RENAME secret TO note`, eventIn("outbox", "r2"))
		r.launch(t, regionHeader).MustEnd(t, exitConfig, blame, "it lacks region", previousOptions)
		r.stream(t, ignoreMissing, regionHeader) // the manual's remedy for a column that is really new
		r.requireEvents(t, "r1 k x", "r2 k x north")
	})
	t.Run("one column added, and an unrelated one dropped", func(t *testing.T) {
		t.Parallel()
		r := newRig(t, outboxTable, `ALTER TABLE outbox ADD unused text, ADD note text`)
		r.stream(t).Stop(t)
		execAt(t, r.db.DSN, eventIn("outbox", "r1"), addRegion+`, DROP unused`, eventIn("outbox", "r2"))
		r.launch(t, regionHeader).MustEnd(t, exitConfig, blame, previousOptions, "would omit a new field from later rows")
		r.stream(t, ignoreMissing, regionHeader)
		r.requireEvents(t, "r1 k x", "r2 k x north")
	})
	t.Run("last column replaced", func(t *testing.T) {
		t.Parallel()
		r := newRig(t, outboxTable, `ALTER TABLE outbox ADD secret text DEFAULT 'private'`)
		r.stream(t).Stop(t)
		execAt(t, r.db.DSN, eventIn("outbox", "r1"), addRegion+`, DROP secret`, eventIn("outbox", "r2"))
		r.launch(t, regionHeader).MustEnd(t, exitConfig, blame, "it lacks region", previousOptions)
		r.stream(t, ignoreMissing, regionHeader) // the manual's remedy for a column that is really new
		r.requireEvents(t, "r1 k x", "r2 k x north")
	})
}

func TestColumnReplacedByACopyKeepsItsValues(t *testing.T) {
	t.Parallel()
	const (
		table     = `CREATE TABLE outbox (id text PRIMARY KEY, original text, aggregatetype text, aggregateid text, payload text)`
		insert    = `INSERT INTO outbox (id, aggregatetype, aggregateid, payload, %s) VALUES ('%s', 'all', 'k', 'x', '%s')`
		migration = `ALTER TABLE outbox ADD copy text; UPDATE outbox SET copy = original; ALTER TABLE outbox DROP original`
	)
	for name, c := range map[string]struct{ options, value, want string }{
		"header":         {"-table.fields.additional.placement=%s:header:region", "north", "k x north"},
		"headers column": {"-table.field.event.headers=%s", `{"region": "north"}`, "k x north"},
		"key":            {"-table.field.event.key=%s", "north", "north x"},
		"envelope": {
			"-table.fields.additional.placement=%s:envelope:region -value.converter=json -value.converter.schemas.enable=false",
			"north", `k {"payload":"x","region":"north"}`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, table)
			previous, current := strings.Fields(fmt.Sprintf(c.options, "original")), strings.Fields(fmt.Sprintf(c.options, "copy"))
			r.stream(t, previous...).Stop(t)
			execAt(t, r.db.DSN, fmt.Sprintf(insert, "original", "r1", c.value), migration, fmt.Sprintf(insert, "copy", "r2", c.value))

			first := r.launch(t, current...)
			first.MustEnd(t, exitConfig, "it lacks copy", previousOptions)
			second := r.launch(t, previous...)
			second.MustEnd(t, exitConfig, "Correct those options")
			if log := first.Stderr() + second.Stderr(); strings.Contains(log, "additional.missing") || strings.Contains(log, "pg_drop") {
				t.Errorf("the advice would lose the value:\n%s", log)
			}
			r.stream(t, current...)
			r.requireEvents(t, "r1 "+c.want, "r2 "+c.want)
		})
	}
	t.Run("both columns in one transaction", func(t *testing.T) {
		t.Parallel()
		r := newRig(t, table)
		r.stream(t).Stop(t)
		execAt(t, r.db.DSN, fmt.Sprintf(insert, "original", "r1", "north")+";"+migration+";"+fmt.Sprintf(insert, "copy", "r2", "north"))
		r.stream(t, ignoreMissing, "-table.fields.additional.placement=original:header:region,copy:header:region")
		r.requireEvents(t, "r1 k x north", "r2 k x north")
	})
}
