package check

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/progress/eligibility"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/schema"
)

// A cluster also has other teams' topics, and their names may fit the routing: ${routedByValue} fits every name, and
// prod.${routedByValue} most. Some repairs cannot be undone, so the outbox's rows decide which topics are the relay's.

// ownership is the reason to take a topic for the relay's.
type ownership int

const (
	foreign  ownership = iota // there is none, so it is not judged
	possible                  // its name fits, so its faults are warnings without a repair
	awaited                   // its name fits a pattern for outboxes and it never had a record, as before a new aggregate type's first event
	likely                    // its name fits a pattern for outboxes, and no row tells more
	certain                   // an option names it, or a row goes to it
)

// These bound the cost of finding the topics of the rows.
const (
	routedRowsPerTable = 50_000
	routedLastPages    = 200 // they hold fewer rows than that
	routedRowsTimeout  = 5 * time.Second
)

// rowTopics are the topics that the newest rows go to.
type rowTopics struct {
	names map[string]bool
	err   error // why some rows could not be read
}

func (r rowTopics) sorted() []string { return slices.Sorted(maps.Keys(r.names)) }

func (n *notes) ownership(topic string) ownership {
	switch {
	case n.rowTopics.names[topic] || topic == n.Targets.Fixed || !n.isEventTopic(topic):
		return certain
	case !n.Targets.Has(topic):
		return foreign
	case !n.patternNamesOutbox():
		return possible
	case len(n.rowTopics.names) == 0:
		return likely
	case slices.Contains(n.unusedTopics, topic):
		return awaited
	}
	return possible
}

// noteIfUnused finds out whether a topic that is only possibly the relay's has ever had a record. If that fails, it stays so.
func (n *notes) noteIfUnused(ctx context.Context, reader *kafkaread.Reader, t *kafka.TopicFacts) {
	if n.ownership(t.Name) != possible || !n.patternNamesOutbox() || t.Missing || t.Err != nil || t.Leaderless > 0 {
		return
	}
	ends, err := kafkaread.TopicReader{Reader: reader}.Ends(ctx, t.Name)
	if err == nil && !slices.ContainsFunc(ends, func(end int64) bool { return end > 0 }) {
		n.unusedTopics = append(n.unusedTopics, t.Name)
	}
}

func (n *notes) topicPattern() string { return n.Targets.Before + "*" + n.Targets.After }

func (n *notes) patternNamesOutbox() bool {
	return strings.Contains(strings.ToLower(n.topicPattern()), "outbox")
}

// judgeAsOwned runs the checks of one topic, and qualifies the faults that they find unless the topic is certainly the relay's.
func (n *notes) judgeAsOwned(topic string, checks func()) {
	first := len(n.found)
	checks()
	owned := n.ownership(topic)
	if owned == certain || topic == n.trialTopic() {
		return
	}
	for i := first; i < len(n.found); i++ {
		f := &n.found[i]
		if f.Level == OK {
			continue
		}
		// An outbox without rows says nothing against a topic, so there the condition only guards a change.
		if owned != likely || f.Repair != "" {
			f.Message += ". Change the topic only if this relay's events go to it"
		}
		if owned != likely {
			f.Level, f.Code = Warning, 0
		}
		if owned == possible {
			f.Repair = ""
		}
	}
}

// readRowTopics samples the outboxes, if a row's topic follows from one of its values alone.
func (c *Config) readRowTopics(ctx context.Context) rowTopics {
	found := rowTopics{names: map[string]bool{}}
	if !c.Targets.Affixed || c.Replication.Tables.None {
		return found
	}
	err := pgsession.WithConn(ctx, c.Polling.Dial, routedRowsTimeout, func(ctx context.Context, conn *pgx.Conn) error {
		tables, err := eligibility.Find(ctx, conn, c.Polling)
		if err != nil {
			return err
		}
		for _, t := range tables {
			err := c.addRowTopics(ctx, conn, t, found.names)
			if pgsession.IsLockTimeout(err) || errclass.Reason(err) == repair.ReasonPrivilege { // the other tables may be readable
				found.err = err
			} else if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		found.err = err
	}
	return found
}

func (c *Config) addRowTopics(ctx context.Context, conn *pgx.Conn, t *eligibility.Table, topics map[string]bool) error {
	rel, err := dbstate.DescribeTable(ctx, conn, t.OID)
	if err != nil {
		return err
	}
	route := rel.Index(c.RouterOptions.RouteByField)
	if route < 0 || c.Routable(rel) != nil { // it may be no outbox, and the verdict reports it
		return nil
	}
	sql := fmt.Sprintf(`SELECT DISTINCT value::text FROM (%s) sample WHERE octet_length(value::text) <= %d`,
		sampleSQL(t, rel.Columns[route].Name), schema.MaxTopicName)
	return pgsession.Tx{ReadOnly: true, LockTimeout: time.Second}.Run(ctx, conn, func(ctx context.Context) error {
		var value string
		return pgsession.EachRow(ctx, conn, []any{&value}, func() error {
			if topic := c.Targets.Before + value + c.Targets.After; schema.CheckTopicName(topic) == nil {
				topics[topic] = true
			}
			return nil
		}, sql)
	})
}

// sampleSQL selects a column of the newest rows. Without an index, it takes both ends of the table: new rows are
// appended, unless a vacuum has made room for them further up.
func sampleSQL(t *eligibility.Table, column string) string {
	rows := func(clause string) string {
		return fmt.Sprintf("(SELECT %s AS value FROM %s outbox %s LIMIT %d)", pgsession.Quote(column), t.SQL(), clause, routedRowsPerTable)
	}
	switch {
	case t.Position.Indexed && t.Position.Meets(dbstate.ForSetup):
		return rows("ORDER BY " + pgsession.Quote(t.Position.Column) + " DESC")
	case t.Kind != dbstate.Ordinary || !t.Select: // a grant of some columns does not cover ctid
		return rows("")
	}
	pages := fmt.Sprintf("pg_catalog.pg_relation_size(%d::oid) / current_setting('block_size')::int", t.OID)
	return rows("") + " UNION ALL " + rows(fmt.Sprintf("WHERE ctid >= (SELECT format('(%%s,0)', greatest(%s - %d, 0))::tid)", pages, routedLastPages))
}
