package schema

import _ "embed"

// DDL creates Debezium's minimal outbox table, public.outbox unless search_path says
// otherwise. Every column name in it is the default of its option.
//
// It lacks the columns headers, which an event with headers needs, and position, which
// slot recovery and polling need. For a new outbox, use the table that outbox-relay -setup
// and outboxrelay.Setup create. In a test, outboxtest.MigrationSQL returns its SQL.
//
//go:embed ddl.sql
var DDL string

// DDLPartitioned creates the same table with a time column, in one partition a
// day, for cleaning up by dropping partitions. Every day is one of UTC.
//
//go:embed ddl_partitioned.sql
var DDLPartitioned string

// DDLSequence adds a number that rises by one with each event of an aggregate to
// the outbox table, and creates the table of the last numbers.
//
//go:embed ddl_sequence.sql
var DDLSequence string

// DDLInbox creates the tables in a consumer's database by which package inbox
// knows repeated and outdated events.
//
//go:embed ddl_inbox.sql
var DDLInbox string
