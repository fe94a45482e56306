package debezium

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/engine/heartbeat"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/schema/javaregex"
)

// readHeartbeatOption skips a value that cannot be resolved, because events do not depend on heartbeats.
func (im *importer) readHeartbeatOption(o *Option, s setting) {
	value, err := im.resolve(s, nil)
	switch {
	case im.given(o.flag()):
	case err != nil:
		im.notice(s.src, "ignored: %v; set %s instead", err, repair.Option(o.flag()))
	case strings.TrimSpace(value) != "":
		im.emit(o, s)
	}
}

// readOldHeartbeatPrefix applies heartbeat.topics.prefix to Debezium 1.x configurations, which have no topic.prefix.
func (im *importer) readOldHeartbeatPrefix(o *Option, s setting) {
	if im.connector.has("topic.prefix") {
		im.ignore(s, "Debezium 2.0 renamed it to "+o.NewName)
	} else {
		im.rename(o, s)
	}
}

// heartbeatTopic returns the topic with which heartbeat records enter the transforms, or "" if there are none.
func (im *importer) heartbeatTopic() string {
	interval, _ := im.value("heartbeat.interval.ms")
	if milliseconds, err := strconv.Atoi(strings.TrimSpace(interval)); err != nil || milliseconds <= 0 {
		return ""
	}
	name, _ := im.value("heartbeat.topic")
	prefix, _ := im.value("topic.heartbeat.prefix")
	server, _ := im.value("topic.prefix")
	return heartbeat.Topic(name, cmp.Or(prefix, heartbeat.DefaultTopicPrefix), server)
}

// routeHeartbeats applies the transforms before the router to the heartbeat topic. Those after it apply at run time.
func (im *importer) routeHeartbeats() {
	record := router.Record{Topic: im.heartbeatTopic()}
	if record.Topic == "" || len(im.Refusals) > 0 {
		return
	}
	for _, l := range im.chain {
		if l.name == "EventRouter" {
			return
		}
		if l.name == "ExtractNewRecordState" || l.name == "DecodeLogicalDecodingMessageContent" {
			continue // They pass heartbeats on unchanged.
		}
		if p, _ := im.predicate(l); p != nil && !p.holds(record.Topic) {
			continue
		}
		if l.name != "RegexRouter" || im.renameTopic(l, &record) != nil {
			im.notice(l.src, "no heartbeat records are sent, because the transform %s drops or modifies them", l.alias)
			im.setFlag("heartbeat.records.enable", "false", l.src)
			return
		}
		im.setFlag("heartbeat.topic", record.Topic, l.src)
	}
}

func (im *importer) renameTopic(l link, record *router.Record) error {
	transform := map[string]string{"type": l.name}
	for _, name := range arguments[l.name] {
		value, err := im.resolve(l.options.byKey[name], groups(l.options.byKey["regex"].value))
		if err != nil {
			return err
		}
		transform[name] = javaTrim(value)
	}
	chain, err := router.ParseTransforms(schema.Converter{}, router.FormatTransforms(transform))
	if err != nil {
		return err
	}
	return chain.Apply(record)
}

// heartbeatTables returns the tables that heartbeat.action.query writes, and the listed tables that it mentions.
func (im *importer) heartbeatTables() (tables []string) {
	query, _ := im.value("heartbeat.action.query")
	query = cmp.Or(query, im.connector.byKey["heartbeat.action.query"].value)
	for _, name := range heartbeat.WrittenTables(query) {
		tables = append(tables, cmp.Or(name.Schema, "public")+"."+name.Table)
	}
	list, _ := im.value("table.include.list")
	for _, pattern := range options.SplitList(list) {
		table, isLiteral := literal(pattern)
		if isLiteral && strings.Contains(query, table[strings.LastIndexByte(table, '.')+1:]) && !slices.Contains(tables, table) {
			tables = append(tables, table)
		}
	}
	return tables
}

// separatedHeartbeatTables returns the heartbeat tables that a predicate separates from the outbox tables: those that
// it keeps from the router, or selects for another transform. found is false if the predicate is not about heartbeats.
func (im *importer) separatedHeartbeatTables(l link, p *predicate, topicPrefix string) (tables []string, found bool) {
	isRouter := l.name == "EventRouter"
	for _, table := range im.heartbeatTables() {
		if p.holds(changeTopic(topicPrefix, table)) != isRouter {
			tables = append(tables, table)
		}
	}
	topic := im.heartbeatTopic()
	namesHeartbeatTopic := topic != "" && p.negate == isRouter && p.holds(topic) != isRouter
	return tables, len(tables) > 0 || namesHeartbeatTopic
}

// changeTopic is the topic of a table's change events before the router.
func changeTopic(topicPrefix, table string) string {
	return notInTopic.ReplaceAllString(topicPrefix+"."+table, "_")
}

// excludeTables narrows a pattern of table.include.list so that it matches none of the tables.
func excludeTables(pattern string, tables []string) string {
	compiled, err := javaregex.CompileFold(pattern)
	if err != nil {
		return pattern // The option reports it.
	}
	for _, table := range tables {
		if matches, err := compiled.Matches(table); matches && err == nil {
			pattern = `(?!` + regexp.QuoteMeta(table) + `$)(?:` + pattern + `)`
		}
	}
	return pattern
}
