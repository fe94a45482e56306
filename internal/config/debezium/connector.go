package debezium

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

// checkClass refuses connectors for other databases. What else is wrong is found all the same.
func (im *importer) checkClass() {
	s, ok := im.connector.get("connector.class")
	if !ok {
		return // told once it is known that there is a router
	}
	class, ok := im.logic(s)
	switch strings.TrimSpace(class) {
	case "io.debezium.connector.postgresql.PostgresConnector", "PostgresConnector", "Postgres":
	case "PostgresCdcSource", "PostgresCdcSourceV2":
		im.cloud = true
		im.notice(s.src, "Confluent Cloud's managed Debezium connector; its Cloud-specific options are not imported")
	default:
		if _, quoted := textfile.Unquote(class); quoted {
			im.fail(s.src, "quotes are part of the value in a properties file; remove them")
		} else if ok {
			im.fail(s.src, "%s is not Debezium's PostgreSQL connector (io.debezium.connector.postgresql.PostgresConnector)", class)
		}
	}
}

// readConnector takes the connector's own options and those that Connect reads for it. Those that others ask for come first.
func (im *importer) readConnector() {
	first := []string{"snapshot.mode", "errors.tolerance"}
	for _, key := range first {
		if s, ok := im.connector.get(key); ok {
			im.readKey(s)
		}
	}
	for s := range im.connector.each {
		if !slices.Contains(first, s.key) {
			im.readKey(s)
		}
	}
}

// readKey takes one key of the connector, or leaves it to who reads the family that it belongs to. What nobody reads is
// listed.
func (im *importer) readKey(s setting) {
	family, rest, _ := strings.Cut(s.key, ".")
	name, _, _ := strings.Cut(rest, ".")
	producer, overrides := strings.CutPrefix(s.key, "producer.override.")
	switch o := im.find(s.key, Connector, Connect); {
	case isSide(family) && name == "converter", family == "predicates" && slices.Contains(im.predicates, name),
		family == "transforms" && slices.ContainsFunc(im.chain, func(l link) bool { return l.alias == name }):
	case overrides:
		s.key = producer
		im.producer.set(s)
	case o != nil:
		im.apply(o, s)
	case im.readDriverProperty(s):
	default:
		im.ignore(s, "")
	}
}

// setDefaults makes flags of Debezium's defaults where the relay's are others.
func (im *importer) setDefaults() {
	if !im.connector.has("table.include.list") && !im.given("table.include.list") && im.flags["table.include.list"].Name == "" {
		im.notice(options.Source{}, "table.include.list is not set, so the relay, like Debezium, captures every table that is not excluded; each must be an outbox table")
	}
	for _, o := range im.table {
		if o.Scope == Connector && o.Default != "" && o.Flag != noFlag {
			im.setDefault(o.Name, o.Default, "Debezium")
		}
	}
	im.setDefault("publication.publish.updates", "true", "Debezium")
	if !im.connector.has("plugin.name") && !im.given("slot.name") && !im.cloud { // Confluent Cloud defaults to pgoutput
		im.notice(options.Source{}, "plugin.name is not set and defaults to decoderbufs, but the relay can only take over a pgoutput slot. "+
			"If startup reports this, set %s to a new name. %s", repair.Option("slot.name"), dbstate.OtherPluginAdvice)
	}
	if !im.connector.has("connector.class") {
		im.notice(options.Source{}, "connector.class is not set; assuming the PostgreSQL connector")
	}
}

// readPlugin refuses a decoding plug-in whose slot the relay cannot read.
func (im *importer) readPlugin(_ *Option, s setting) {
	plugin, ok := im.logic(s)
	if plugin = strings.ToLower(strings.TrimSpace(plugin)); ok && plugin != "pgoutput" {
		im.refuse(s.src, []string{"slot.name"}, "the slot uses the plugin %q, but the relay only supports pgoutput, so it needs a new slot. %s",
			plugin, dbstate.OtherPluginAdvice)
	}
}

// readPassword turns a placeholder for a whole file into database.password.file, which is read at each connect, so
// that a rotated password is found.
func (im *importer) readPassword(o *Option, s setting) {
	if path, ok := im.names.wholeFile(s.value); ok {
		im.setFlag("database.password.file", path, s.src)
	} else {
		im.emit(o, s)
	}
}

// literal returns the one table that a pattern stands for; a dot counts as itself. ok is false if it is a real pattern.
func literal(pattern string) (table string, ok bool) {
	table = strings.ReplaceAll(pattern, `\.`, ".")
	return table, !strings.ContainsAny(table, `\^$*+?()[]{}|`)
}

// readTables takes over table.include.list without the signal table: Debezium reads that for itself.
func (im *importer) readTables(o *Option, s setting) {
	im.emit(o, s)
	if signal := strings.TrimSpace(im.connector.byKey["signal.data.collection"].value); signal != "" {
		im.leaveOut(s.src, []string{signal}, "it is the signal table")
	}
}

// leaveOut takes tables that have no outbox events out of the list, if the configuration and nobody else made it.
func (im *importer) leaveOut(src options.Source, tables []string, why string) {
	list, set := im.flags["table.include.list"]
	if !set || list.Lacks != nil {
		return
	}
	patterns := options.SplitList(list.Text)
	rest := slices.DeleteFunc(slices.Clone(patterns), func(p string) bool {
		table, ok := literal(p)
		return ok && slices.ContainsFunc(tables, func(t string) bool { return strings.EqualFold(t, table) })
	})
	for i := range rest {
		rest[i] = excludeTables(rest[i], tables)
	}
	if !slices.Equal(rest, patterns) {
		im.notice(src, "%s has no outbox events, and was removed from table.include.list: %s", strings.Join(tables, ", "), why)
		im.setFlag("table.include.list", strings.Join(rest, ","), list.Source)
	}
}

// readSkipped refuses to skip inserts, and the rows of snapshots. Skipped updates and deletes are dropped here too.
func (im *importer) readSkipped(_ *Option, s setting) {
	value, _ := im.logic(s)
	operations := options.SplitList(value)
	if slices.Contains(operations, "c") {
		im.refuse(s.src, nil, "it skips inserts, so no event would be sent")
	}
	if slices.Contains(operations, "r") && im.snapshots() {
		im.refuse(s.src, []string{"snapshot.mode"}, "it skips snapshot rows, which the relay would send; snapshot.mode=no_data disables the snapshot")
	}
	im.skipsUpdates = slices.Contains(operations, "u")
}

// snapshots reports whether there may be a snapshot.
func (im *importer) snapshots() bool { return !im.is("snapshot.mode", "no_data") }

// readSnapshotRows judges options that choose the rows of a snapshot, if one is taken.
func (im *importer) readSnapshotRows(o *Option, s setting) {
	if im.snapshots() {
		im.judge(o, s)
	}
}

// selected matches a statement that takes whole rows of a table: behind it may stand which, and in what order.
var selected = regexp.MustCompile(`(?is)^\s*select\s+\*\s+from\s+[\w."]+(?:\s+where\s+(.+?))?(?:\s+order\s+by\s+(.+))?$`)

// cuts finds words by which a statement is more than that.
var cuts = regexp.MustCompile(`(?i)\b(limit|offset|fetch|for|union|intersect|except|group|having|window|select)\b`)

// readOverride takes a snapshot's own SELECT for a table over where it only chooses rows and orders them.
func (im *importer) readOverride(o *Option, s setting) {
	if !im.snapshots() {
		return
	}
	value, err := im.resolve(s, nil)
	m := selected.FindStringSubmatch(strings.TrimRight(value, "; \t\n"))
	if err != nil || m == nil || cuts.MatchString(m[1]+" "+m[2]) {
		im.judge(o, s)
		return
	}
	for i, flag := range []string{"snapshot.where", "snapshot.order.by"} {
		if before, ok := im.value(flag); ok && before != m[i+1] { // another table's, and there is one for all
			im.judge(o, s)
		} else if m[i+1] != "" {
			im.setFlag(flag, m[i+1], s.src)
		}
	}
}

// readTopicCreation turns Connect's creation of topics on, unless the worker has it off.
func (im *importer) readTopicCreation(o *Option, s setting) {
	if w, ok := im.worker.get("topic.creation.enable"); ok && strings.EqualFold(strings.TrimSpace(w.value), "false") {
		im.notice(s.src, "the worker has topic.creation.enable=false (%s); ignored", w.src)
		return
	}
	im.emit(o, s)
	im.setFlag("topic.creation.enable", "true", s.src)
}

// deadLetters is the flag without which errors.tolerance=all would lose rows.
const deadLetters = "errors.deadletterqueue.topic.name"

// readTolerance takes over errors.tolerance, which loses nothing here: it needs a topic for dead letters.
func (im *importer) readTolerance(o *Option, s setting) {
	im.emit(o, s)
	if !im.is(o.Name, "all") {
		return
	}
	im.notice(s.src, "Connect drops undeliverable events; the relay sends them to %s instead", deadLetters)
	if !im.connector.has(deadLetters) && !im.given(o.Name) {
		im.lacks(deadLetters, setting{src: s.src}, errors.New("errors.tolerance=all requires a dead-letter topic, because the relay never drops events; "+
			repair.Option("errors.tolerance")+"=none stops at an undeliverable event instead"))
	}
}

// readDeadLetters takes over what belongs to dead letters, if there are any.
func (im *importer) readDeadLetters(o *Option, s setting) {
	if im.is("errors.tolerance", "all") {
		im.emit(o, s)
	} else if o.Name == deadLetters {
		im.ignore(s, "Connect only has dead-letter topics for sink connectors; with errors.tolerance=none, an undeliverable event stops both the connector and the relay")
	}
}

// readTopic takes over the rule that names topics. It belongs to Kafka's RegexRouter in the end, whose options are trimmed.
func (im *importer) readTopic(o *Option, s setting) {
	value, err := im.resolve(s, groups(im.router.options.byKey["route.topic.regex"].value))
	if err != nil {
		im.lacks(o.Name, s, err)
		return
	}
	im.setFlag(o.Name, javaTrim(value), s.src)
}

var (
	namedGroup = regexp.MustCompile(`\(\?<([A-Za-z][A-Za-z0-9]*)>`)
	groupLike  = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9]*$`)
)

// groups tells groups of a regular expression from placeholders: ${name} is a group if there is one, or if it could be
// one and is not spelled as variables are.
func groups(regex string) func(string) bool {
	names := map[string]bool{}
	for _, m := range namedGroup.FindAllStringSubmatch(regex, -1) {
		names[m[1]] = true
	}
	return func(name string) bool {
		before, _, _ := strings.Cut(name, ":")
		return names[before] || groupLike.MatchString(name) && !variableName.MatchString(name)
	}
}

// readOpInvalid takes over what updates do, unless they never come so far.
func (im *importer) readOpInvalid(o *Option, s setting) {
	if im.skipsUpdates {
		im.notice(s.src, "has no effect, because skipped.operations filters out updates; the relay logs and skips them")
		return
	}
	if strings.EqualFold(javaTrim(s.value), "fatal") {
		im.notice(s.src, "as in Debezium, this has no effect if the existing publication omits updates. "+
			"In the relay's own file, that combination is an error, so write warn there")
	}
	im.emit(o, s)
}

const (
	includeMessages = "message.prefix.include.list"
	excludeMessages = "message.prefix.exclude.list"
)

// readMessages takes over which messages are events. Without the transform they are none.
func (im *importer) readMessages(o *Option, s setting) {
	if im.decoding {
		im.emit(o, s)
	} else if s.value != "" && o.Name == includeMessages {
		im.notice(s.src, "Debezium sends pg_logical_emit_message messages to <topic.prefix>.message; the relay only sends them if %s precedes the router", simpleName(decodeClass))
	}
}

// checkPrefix asks for topic.prefix where records have something of it.
func (im *importer) checkPrefix() {
	_, known := im.value("topic.prefix")
	placement, _ := im.value("table.fields.additional.placement")
	var where string
	switch {
	case known || im.flags["topic.prefix"].Lacks != nil:
		return
	case strings.Contains(strings.ToLower(placement), ":envelope"):
		where = "the envelope's schema"
	case im.is("extended.headers.enabled", "true"):
		where = "the header __debezium.context.connectorLogicalName of each record, unless " + repair.Option("extended.headers.enabled") +
			"=false disables these headers"
	default:
		return
	}
	im.lacks("topic.prefix", setting{src: options.Source{Kind: options.File, Where: im.router.src.Where}}, errors.New("it is not set, and Debezium sends it in "+where))
}
