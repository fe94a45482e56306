package replication_test

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

var update = flag.Bool("update", false, "record testdata/pgoutput-MAJOR.bin anew from the server under test")

// statements make every kind of message that pgoutput version 1 has for rows.
var statements = []string{
	`CREATE TYPE mood AS ENUM ('fine', 'so so')`,
	`CREATE TABLE plain (id int PRIMARY KEY, v text, m mood, b bytea, t timestamptz)`,
	`CREATE TABLE "Odd ""Name" ("Ключ" uuid, "a b" numeric(10,2))`,
	`CREATE TABLE parts (id int, day date) PARTITION BY RANGE (day)`,
	`CREATE TABLE parts_1 PARTITION OF parts FOR VALUES FROM ('2026-01-01') TO ('2027-01-01')`,
	`CREATE PUBLICATION everything FOR TABLE plain, "Odd ""Name", parts WITH (publish_via_partition_root = true)`,
	`SELECT pg_create_logical_replication_slot(current_database() || '_recorded', 'pgoutput')`,
	`INSERT INTO plain VALUES (1, 'one', 'fine', '\x00ff', '2026-01-02 03:04:05.678901+00'), (2, '', NULL, NULL, 'infinity')`,
	`INSERT INTO "Odd ""Name" VALUES ('59a42efd-b015-44a9-9dde-cb36d9002425', 1.50), (NULL, 'NaN')`,
	`INSERT INTO parts VALUES (1, '2026-05-06')`,
	`UPDATE plain SET v = 'two' WHERE id = 2`,
	`UPDATE plain SET id = 3 WHERE id = 2`,
	`DELETE FROM plain WHERE id = 3`,
	`BEGIN; INSERT INTO plain (id) VALUES (10); SAVEPOINT s; INSERT INTO plain (id) VALUES (11); ROLLBACK TO s; INSERT INTO plain (id) VALUES (12); COMMIT`,
	`BEGIN; INSERT INTO plain (id) VALUES (20); ROLLBACK`,
	`ALTER TABLE plain ADD COLUMN later int DEFAULT 7`,
	`INSERT INTO plain (id, v) SELECT 30, string_agg(md5(i::text), '') FROM generate_series(1, 300) i`,
	`UPDATE plain SET later = 8 WHERE id = 30`,
	`UPDATE plain SET id = 31 WHERE id = 30`,
	`ALTER TABLE plain REPLICA IDENTITY FULL`,
	`UPDATE plain SET id = 32 WHERE id = 31`,
	`ALTER TABLE plain DROP COLUMN v`,
	`INSERT INTO plain (id) VALUES (40)`,
	`TRUNCATE plain, parts`,
}

// record streams what the statements wrote and returns the pgoutput messages.
func record(t *testing.T, db *pgtest.DB) [][]byte {
	t.Helper()
	for _, sql := range statements {
		db.Exec(t, sql)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	var end string
	if err := db.Connect(t).QueryRow(ctx, "SELECT pg_current_wal_lsn()::text").Scan(&end); err != nil {
		t.Fatal(err)
	}
	last, err := pglogrepl.ParseLSN(end)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := pgconn.Connect(ctx, db.DSN+"&replication=database")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(context.Background())
	err = pglogrepl.StartReplication(ctx, conn, fmt.Sprintf("%q", db.Name+"_recorded"), 0, pglogrepl.StartReplicationOptions{
		PluginArgs: []string{"proto_version '1'", "publication_names 'everything'"},
	})
	if err != nil {
		t.Fatal(err)
	}
	var messages [][]byte
	for {
		msg, err := conn.ReceiveMessage(ctx)
		if err != nil {
			t.Fatal(err)
		}
		data, ok := msg.(*pgproto3.CopyData)
		if !ok {
			continue
		}
		switch data.Data[0] {
		case pglogrepl.XLogDataByteID:
			messages = append(messages, append([]byte(nil), data.Data[25:]...))
		case pglogrepl.PrimaryKeepaliveMessageByteID:
			if pglogrepl.LSN(binary.BigEndian.Uint64(data.Data[1:])) >= last {
				return messages
			}
		}
	}
}

// TestDecodeAgreesWithPglogrepl decodes the same real stream with this decoder
// and with pglogrepl's parser.
func TestDecodeAgreesWithPglogrepl(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	messages := record(t, db)
	if *update {
		save(t, fmt.Sprintf("pgoutput-%d.bin", db.Server.Major()), messages)
	}
	compare(t, messages)
}

func TestDecodeRecorded(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/pgoutput-*.bin")
	if err != nil || len(files) == 0 {
		t.Fatalf("no recorded streams: %v", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			compare(t, load(t, file))
		})
	}
}

func compare(t *testing.T, messages [][]byte) {
	t.Helper()
	var ours, theirs transcript
	var d replication.Decoder
	reference := parser{relations: map[uint32]*pglogrepl.RelationMessage{}, types: map[uint32]string{}}
	kinds := map[byte]int{}
	for _, m := range messages {
		kinds[m[0]]++
		if err := d.Decode(m, &ours); err != nil {
			t.Fatal(err)
		}
		if err := reference.parse(m, &theirs); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff(theirs.lines, ours.lines); diff != "" {
		t.Errorf("pglogrepl's parser and ours differ (-pglogrepl +ours):\n%s", diff)
	}
	for _, kind := range "BCIUDTRY" {
		if kinds[byte(kind)] == 0 {
			t.Errorf("the stream has no message %q, so it proves nothing about it", kind)
		}
	}
}

// parser tells a transcript what pglogrepl's parser understood.
type parser struct {
	relations map[uint32]*pglogrepl.RelationMessage
	types     map[uint32]string
}

func (p *parser) parse(data []byte, t *transcript) error {
	msg, err := pglogrepl.Parse(data)
	if err != nil {
		return err
	}
	switch m := msg.(type) {
	case *pglogrepl.BeginMessage:
		return t.Begin(replication.Begin{CommitLSN: m.FinalLSN, CommitTime: m.CommitTime, XID: m.Xid})
	case *pglogrepl.CommitMessage:
		return t.Commit(replication.Commit{CommitLSN: m.CommitLSN, EndLSN: m.TransactionEndLSN})
	case *pglogrepl.TypeMessage:
		p.types[m.DataType] = m.Namespace + "." + m.Name
	case *pglogrepl.RelationMessage:
		p.relations[m.RelationID] = m
		_, err = t.Relation(p.relation(m))
	case *pglogrepl.InsertMessage:
		return t.Insert(p.relation(p.relations[m.RelationID]), tuple(m.Tuple))
	case *pglogrepl.UpdateMessage:
		var before []schema.Datum
		if m.OldTuple != nil {
			before = tuple(m.OldTuple)
		}
		return t.Update(p.relation(p.relations[m.RelationID]), before, m.OldTupleType == pglogrepl.UpdateMessageTupleTypeOld, tuple(m.NewTuple))
	case *pglogrepl.DeleteMessage:
		return t.Other(p.relation(p.relations[m.RelationID]), replication.Delete)
	case *pglogrepl.TruncateMessage:
		for _, oid := range m.RelationIDs {
			err = t.Other(p.relation(p.relations[oid]), replication.Truncate)
		}
	}
	return err
}

func (p *parser) relation(m *pglogrepl.RelationMessage) *schema.Relation {
	rel := &schema.Relation{OID: m.RelationID, Namespace: m.Namespace, Name: m.RelationName, ReplicaIdentity: m.ReplicaIdentity}
	for _, c := range m.Columns {
		rel.Columns = append(rel.Columns, schema.Column{Name: c.Name, TypeOID: c.DataType, TypeMod: c.TypeModifier, TypeName: p.types[c.DataType], Key: c.Flags&1 != 0})
	}
	return rel
}

func tuple(t *pglogrepl.TupleData) []schema.Datum {
	var values []schema.Datum
	for _, c := range t.Columns {
		switch c.DataType {
		case 'n':
			values = append(values, schema.Datum{Kind: schema.Null})
		case 'u':
			values = append(values, schema.Datum{Kind: schema.Unchanged})
		default:
			values = append(values, schema.Datum{Kind: schema.Text, Bytes: c.Data})
		}
	}
	return values
}

func save(t *testing.T, name string, messages [][]byte) {
	t.Helper()
	var out []byte
	for _, m := range messages {
		out = append(binary.BigEndian.AppendUint32(out, uint32(len(m))), m...)
	}
	if err := os.WriteFile(filepath.Join("testdata", name), out, 0o644); err != nil {
		t.Fatal(err)
	}
}

func load(t testing.TB, file string) [][]byte {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var messages [][]byte
	for len(data) > 0 {
		n := binary.BigEndian.Uint32(data)
		messages = append(messages, data[4:4+n])
		data = data[4+n:]
	}
	return messages
}
