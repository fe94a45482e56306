package debezium

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema/javaregex"
)

// link is one transform of a connector's chain.
type link struct {
	alias   string
	class   string
	name    string // of the class, if it is one of transforms
	options *layer // by what follows transforms.ALIAS.
	src     options.Source
}

// prefix begins the keys of the link's options.
func (l *link) prefix() string { return "transforms." + l.alias + "." }

const (
	routerClass = "io.debezium.transforms.outbox.EventRouter"
	decodeClass = "io.debezium.connector.postgresql.transforms.DecodeLogicalDecodingMessageContent"
)

// transforms are the classes about which the relay knows something, by the last part of their names or, for those of the
// relay's own, by the type that transforms.after calls them.
var transforms = map[string]string{
	routerClass: "EventRouter",
	decodeClass: "DecodeLogicalDecodingMessageContent",
	"org.apache.kafka.connect.transforms.RegexRouter":             "RegexRouter",
	"io.confluent.connect.cloud.transforms.TopicRegexRouter":      "RegexRouter", // Confluent Cloud's name for the same
	"org.apache.kafka.connect.transforms.DropHeaders":             "DropHeaders",
	"org.apache.kafka.connect.transforms.InsertHeader":            "InsertHeader",
	"org.apache.kafka.connect.transforms.Filter":                  "Filter",
	"io.debezium.transforms.ExtractNewRecordState":                "ExtractNewRecordState",
	"io.debezium.transforms.UnwrapFromEnvelope":                   "ExtractNewRecordState", // until 0.9
	"io.confluent.connect.cloud.transforms.ExtractNewRecordState": "ExtractNewRecordState",
}

// transformName knows a class by its name, or by the last part of it, which Connect takes for an alias.
func transformName(class string) string {
	class = strings.TrimSpace(class)
	for known, name := range transforms {
		if class == known || class == simpleName(known) {
			return name
		}
	}
	return ""
}

// readChain finds the transforms and the Event Router among them. It reports false if there is no router: then nothing
// else of the configuration is of interest.
func (im *importer) readChain() bool {
	s, ok := im.connector.get("transforms")
	names, fine := im.logic(s)
	if !fine {
		return false
	}
	im.predicates = options.SplitList(im.connector.byKey["predicates"].value)
	if max(len(options.SplitList(names)), len(im.predicates)) > maxTransforms {
		im.fail(s.src, "more than %d transforms or predicates are not supported", maxTransforms)
		return false
	}
	var described []string
	routers := 0
	for _, alias := range options.SplitList(names) {
		if slices.Contains(im.in.Ignore, "transforms."+alias+".type") {
			continue
		}
		l := im.readLink(s, alias)
		if l.name == "EventRouter" {
			im.router, routers = l, routers+1
		}
		im.decoding = im.decoding || l.class == decodeClass && routers == 0
		im.chain = append(im.chain, l)
		described = append(described, l.alias+" ("+l.class+")")
	}
	switch {
	case routers > 1:
		im.fail(s.src, "%d transforms are Event Routers; the relay supports one", routers)
	case !ok:
		im.fail(s.src, "no transforms are configured; without %s, the connector sends change events. %s", routerClass, withoutRouter)
	case routers == 0:
		im.fail(s.src, "no transform is %s; found %s. %s", routerClass, strings.Join(described, ", "), withoutRouter)
	}
	return routers == 1
}

// withoutRouter explains why a connector without the Event Router cannot be imported.
const withoutRouter = "Like that router, the relay sends a payload column and not the whole row, so consumers could get different records. " +
	"To compare the records and configure the relay by hand, see docs/outbox-table.md"

// readLink reads one transform's class and options.
func (im *importer) readLink(list setting, alias string) link {
	l := link{alias: alias, src: list.src}
	l.options = im.connector.under(l.prefix())
	class, ok := l.options.get("type")
	if !ok {
		im.refuse(list.src, []string{router.TransformsOption}, "the transform %s has no %stype", alias, l.prefix())
		return l
	}
	l.src = class.src
	l.class, _ = im.logic(class)
	l.name = transformName(l.class)
	return l
}

// judgeChain decides what becomes of the transforms around the router.
func (im *importer) judgeChain() {
	var after []map[string]string
	var src options.Source
	behind := false
	for _, l := range im.chain {
		switch {
		case l.class == "": // refused already
		case l.name == "EventRouter":
			behind = true
			im.judgeRouter(l)
		case !behind && l.name == "DecodeLogicalDecodingMessageContent":
			im.judgeDecode(l)
		case !behind:
			im.judgeBefore(l)
		default:
			if transform := im.judgeAfter(l); transform != nil {
				after, src = append(after, transform), l.src
			}
		}
	}
	if len(after) > 0 {
		im.setFlag(router.TransformsOption, router.FormatTransforms(after...), src)
	}
}

// judgeBefore decides about a transform that sees the changes of tables.
func (im *importer) judgeBefore(l link) {
	seen, unseen, ok := im.tablesSeenBy(l)
	switch {
	case !ok:
	case len(seen) == 0:
		im.notice(l.src, "the transform %s does not apply to the outbox tables; ignored", l.alias)
	case l.name == "Filter" && len(unseen) > 0:
		im.leaveOut(l.src, seen, "the transform "+l.alias+" drops its rows")
	case l.name == "RegexRouter" && !im.connector.has("predicates"):
		im.notice(l.src, "the transform %s renames topics before the router, which overwrites the names; ignored", l.alias)
	default:
		im.refuse(l.src, nil, "the transform %s (%s) precedes the router and changes its input, which is not supported", l.alias, l.class)
	}
}

// judgeRouter refuses a predicate that keeps tables from the router, but for those that only heartbeats write.
func (im *importer) judgeRouter(l link) {
	_, unseen, _ := im.tablesSeenBy(l)
	beats := im.heartbeatTables()
	others := slices.DeleteFunc(slices.Clone(unseen), func(table string) bool {
		return slices.Contains(beats, table)
	})
	if len(others) > 0 {
		im.refuse(l.options.byKey["predicate"].src, []string{"table.include.list"}, "the predicate excludes %s from the router, so Debezium sends plain change events for it; the relay only sends outbox events. "+
			"If you do not need them, remove the table from the list", strings.Join(others, ", "))
	} else if len(unseen) > 0 {
		im.leaveOut(l.src, unseen, "heartbeat.action.query writes it, and the predicate excludes it from the router")
	}
}

// judgeDecode takes over the transform that makes rows of messages. What no list leaves out is an event.
func (im *importer) judgeDecode(l link) {
	for _, x := range []link{l, im.router} {
		if s, ok := x.options.get("predicate"); ok {
			im.refuse(s.src, []string{includeMessages}, "predicates are not supported together with %s; select messages by their prefix instead", l.name)
		}
	}
	included, _ := im.value(includeMessages)
	excluded, _ := im.value(excludeMessages)
	if included == "" && excluded == "" {
		delete(im.flags, excludeMessages)
		im.setFlag(includeMessages, ".*", defaultOf("Debezium"))
	}
	if s, ok := l.options.get("fields.null.include"); ok {
		im.apply(im.find(s.key, Transform), s)
	}
	im.setDefault("message.fields.null.include", "false", "Debezium") // any value makes the relay expand the payloads
}

// arguments are the options of the transforms that the relay has too.
var arguments = map[string][]string{"RegexRouter": {"regex", "replacement"}, "DropHeaders": {"headers"}, "InsertHeader": {"header", "value.literal"}}

// judgeAfter writes a transform that sees the router's records as the relay's own option has it; nil if there is nothing to
// write.
func (im *importer) judgeAfter(l link) map[string]string {
	names, known := arguments[l.name]
	switch {
	case l.name == "ExtractNewRecordState":
		im.notice(l.src, "the transform %s is ignored: %s", l.alias, unwrapReason)
		return nil
	case !known:
		im.refuse(l.src, []string{router.TransformsOption}, "the transform %s (%s) is not supported; after the router, the relay supports RegexRouter, DropHeaders and InsertHeader. "+
			"If you do not need it, list the remaining transforms", l.alias, l.class)
		return nil
	}
	transform := map[string]string{"type": l.name}
	for s := range l.options.each {
		if slices.Contains(names, s.key) {
			value, err := im.resolve(s, groups(l.options.byKey["regex"].value))
			if err != nil {
				im.refuse(s.src, []string{router.TransformsOption}, "%v; write the value in the file", err)
			}
			transform[s.key] = javaTrim(value)
		} else if !slices.Contains([]string{"type", "predicate", "negate", "plugin.version"}, s.key) {
			im.ignore(s, "")
		}
	}
	if p, _ := im.predicate(l); p != nil && p.negate {
		transform[router.UnlessTopic] = p.topic.String()
	} else if p != nil {
		transform[router.IfTopic] = p.topic.String()
	}
	return transform
}

// predicate is Connect's TopicNameMatches on a transform.
type predicate struct {
	topic  *javaregex.Regexp
	negate bool
	src    options.Source
}

// holds reports whether a record of the topic goes through the transform.
func (p *predicate) holds(topic string) bool {
	matches, err := p.topic.Matches(topic)
	return err == nil && matches != p.negate
}

// predicate finds a transform's predicate; nil if there is none. What is wrong with it, and any other than
// TopicNameMatches, is refused.
func (im *importer) predicate(l link) (p *predicate, ok bool) {
	s, set := l.options.get("predicate")
	if !set {
		return nil, true
	}
	name, class := "predicates."+javaTrim(s.value), ""
	text := im.connector.byKey[name+".pattern"]
	if class = im.connector.byKey[name+".type"].value; simpleName(strings.TrimSpace(class)) != "TopicNameMatches" || text.value == "" {
		im.refuse(s.src, nil, "the predicate %s (%s) is not supported; the relay supports TopicNameMatches with a pattern", s.value, class)
		return nil, false
	}
	pattern, ok := im.logic(text)
	negate, known := im.logic(l.options.byKey["negate"])
	if !ok || !known {
		return nil, false
	}
	re, err := javaregex.Compile(javaTrim(pattern))
	if err != nil {
		im.refuse(text.src, nil, "%v", err)
	}
	return &predicate{topic: re, negate: strings.EqualFold(javaTrim(negate), "true"), src: s.src}, err == nil
}

// tablesSeenBy splits the outbox tables into those whose changes go through a transform before the router, or through the
// router itself, and the others. Their topic is <topic.prefix>.<schema>.<table>.
func (im *importer) tablesSeenBy(l link) (seen, unseen []string, ok bool) {
	p, ok := im.predicate(l)
	if p == nil || !ok {
		return []string{"all"}, nil, ok
	}
	prefix, known := im.value("topic.prefix")
	if !known {
		im.lacks("topic.prefix", setting{src: p.src}, errors.New("it is not set, and the predicate matches topics that begin with it"))
		return nil, nil, false
	}
	list, _ := im.value("table.include.list")
	var tables, patterns []string
	for _, entry := range options.SplitList(list) {
		if table, isLiteral := literal(entry); isLiteral {
			tables = append(tables, table)
		} else {
			patterns = append(patterns, entry)
		}
	}
	if len(patterns) > 0 {
		// The predicate cannot be evaluated for a pattern. If it separates heartbeats, the pattern is on the other side.
		beats, found := im.separatedHeartbeatTables(l, p, prefix)
		if !found {
			im.refuse(p.src, []string{"table.include.list"}, "the predicate cannot be evaluated for the patterns in table.include.list; list the outbox tables by name")
			return nil, nil, false
		}
		im.notice(p.src, "assuming that the predicate only separates heartbeats; every other table that matches %s is relayed", strings.Join(patterns, ","))
		tables = slices.Compact(slices.Sorted(slices.Values(append(tables, beats...))))
		if l.name == "EventRouter" {
			seen = patterns
		} else {
			unseen = patterns
		}
	}
	for _, table := range tables {
		if p.holds(changeTopic(prefix, table)) {
			seen = append(seen, table)
		} else {
			unseen = append(unseen, table)
		}
	}
	return seen, unseen, true
}

// notInTopic is what Kafka does not take in a topic's name; Debezium replaces it.
var notInTopic = regexp.MustCompile(`[^a-zA-Z0-9._-]`)
