package debezium

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
)

// owner is whose configuration a map is.
type owner int

const (
	nobody    owner = iota
	worker          // a Kafka Connect worker
	connector       // a connector: what PUT /connectors/NAME/config takes
	server          // Debezium Server
)

var (
	serverKey     = regexp.MustCompile(`^(%[^.]+\.)?debezium\.(source|sink|format|transforms|predicates)\b|^DEBEZIUM_(SOURCE|SINK|FORMAT|TRANSFORMS|PREDICATES)(_|$)`)
	connectorKeys = []string{"connector.class", "transforms", "database.hostname", "table.include.list", "table.whitelist"}
	workerKey     = regexp.MustCompile(`^(plugin\.(path|discovery)$|(offset|config|status)\.storage|offset\.flush|group\.id$|listeners|rest\.|internal\.(key|value)\.converter|producer\.|config\.providers|CONNECT_|(KEY|VALUE)_CONVERTER$|CONFIG_STORAGE_TOPIC$)`)
)

// ownerOf tells whose key it is. Our own options have no classes for values, but Connect's converters are some.
func ownerOf(s setting) owner {
	switch {
	case s.missing == notScalar:
		return nobody
	case serverKey.MatchString(s.key):
		return server
	case slices.Contains(connectorKeys, s.key):
		return connector
	case workerKey.MatchString(s.key), strings.HasSuffix(s.key, ".converter") && strings.Contains(s.value, "."):
		return worker
	}
	return nobody
}

// ownerOfAll is whose the strongest of the keys is: a connector has a worker's keys too.
func ownerOfAll(settings []setting) owner {
	out := nobody
	for _, s := range settings {
		out = max(out, ownerOf(s))
	}
	return out
}

// part is a map in a file that configures somebody.
type part struct {
	owner    owner
	name     string // the connector's, or where it stands
	settings []setting
}

// routes reports whether the part sets up an Event Router.
func (p *part) routes() bool {
	return slices.ContainsFunc(p.settings, func(s setting) bool { return transformName(s.value) == "EventRouter" })
}

// finder looks for parts in one file.
type finder struct {
	file  string
	scope scope
	names *placeholders
	parts []part
	err   error // the first that kept something from being read

	unread []options.Source // converters' settings that belong to no part

	expansion int // see maxExpansion
}

// take keeps a map if it configures somebody. Variables are taken by the option that each stands for.
func (f *finder) take(name string, settings []setting) bool {
	settings = f.expandWorkerBlock(settings)
	p := part{owner: ownerOfAll(settings), name: name}
	for _, s := range settings {
		if variableName.MatchString(s.key) && s.missing == "" {
			f.names.env[s.key] = s.value // a placeholder may stand for it
		}
		if s.key == "name" {
			p.name = cmp.Or(p.name, s.value)
		}
	}
	if p.owner == nobody {
		for _, s := range settings {
			f.noteUnread(s)
		}
		return false
	}
	p.name = cmp.Or(p.name, fmt.Sprintf("%s:%d", settings[0].src.Where, settings[0].src.Line))
	for _, s := range settings {
		if p.owner != connector && variableName.MatchString(s.key) {
			if converterLine.MatchString(s.value) {
				f.unread = append(f.unread, s.src)
			}
			option := optionOf(s.key, p.owner)
			if !converterProperty.MatchString(option) && !serverKey.MatchString(option) {
				f.noteUnread(s)
			}
			if s.key = option; s.key == "" {
				continue
			}
		}
		p.settings = append(p.settings, s)
	}
	if p.owner == worker {
		p.settings = append(p.settings, imageDefaults(settings)...)
	}
	f.parts = append(f.parts, p)
	return true
}

// optionOf is the option that a variable stands for, or "". Capitals and underscores within an option's name are lost,
// there as here.
func optionOf(variable string, of owner) string {
	rest, connect := strings.CutPrefix(variable, "CONNECT_")
	switch {
	case of == server && serverKey.MatchString(variable):
	case of == worker && (connect || variable == "BOOTSTRAP_SERVERS" || strings.HasSuffix(variable, "_CONVERTER")):
	default:
		return ""
	}
	return strings.ToLower(strings.ReplaceAll(rest, "_", "."))
}

// imageDefaults are the converters of the image debezium/connect, which is known by a variable that no other image has:
// it takes them from variables without CONNECT_ before the name, and JsonConverter where there is none.
func imageDefaults(variables []setting) []setting {
	found := layer{}
	for _, s := range variables {
		found.set(s)
	}
	storage, ok := found.get("CONFIG_STORAGE_TOPIC")
	if !ok {
		return nil
	}
	var out []setting
	for _, side := range []string{"key", "value"} {
		s, ok := found.get(strings.ToUpper(side) + "_CONVERTER")
		if !ok {
			s = setting{value: jsonConverter, src: storage.src}
			s.src.Key = "(default of the image debezium/connect)"
		}
		s.key = side + ".converter"
		out = append(out, s)
	}
	return out
}

// walk looks at a value and all that is below it. name is what the things around it call it.
func (f *finder) walk(n *yaml.Node, name string) {
	switch n.Kind {
	case yaml.AliasNode:
		f.walk(n.Alias, name)
	case yaml.ScalarNode:
		f.embedded(n)
	case yaml.MappingNode:
		f.mapping(f.fields(n), name)
	case yaml.SequenceNode:
		if f.take(name, f.variables(n)) {
			return
		}
		fallthrough
	case yaml.DocumentNode:
		for _, item := range n.Content {
			f.walk(item, name)
		}
	}
}

// besides are the options that may stand beside a map called config, as Strimzi has them.
var besides = map[string]string{"class": "connector.class", "tasksMax": "tasks.max", "bootstrapServers": "bootstrap.servers"}

func (f *finder) mapping(fields fields, name string) {
	name = cmp.Or(fields.text("name"), f.fields(fields.get("metadata")).text("name"), name)
	if source, sink := fields.get("source"), fields.get("sink"); source.Kind == yaml.MappingNode && sink.Kind == yaml.MappingNode {
		f.fail(errTree)
		return
	}
	taken := f.config(fields, name) || f.take(name, f.settings(fields))
	for _, field := range fields {
		if field.name == "environment" {
			undouble(field.value)
		}
		if !taken || field.name != "config" && field.value.Kind != yaml.ScalarNode {
			f.walk(field.value, name)
		}
	}
}

// config takes a map called config, with the options that stand beside it.
func (f *finder) config(around fields, name string) bool {
	config := around.get("config")
	if config.Kind != yaml.MappingNode {
		return false
	}
	settings := f.settings(f.fields(config))
	for _, field := range around {
		if key := besides[field.name]; key != "" && field.value.Kind == yaml.ScalarNode {
			settings = append(settings, setting{key: key, value: scalarText(field.value), src: f.source(field.line, field.name)})
		}
	}
	return f.take(name, settings)
}

// variables reads a list of them: names with values, as Kubernetes has it, or NAME=value, as compose files have it.
func (f *finder) variables(n *yaml.Node) []setting {
	var out []setting
	for _, item := range n.Content {
		s := setting{src: f.source(item.Line, "")}
		if item.Kind == yaml.ScalarNode {
			s.key, s.value, _ = strings.Cut(item.Value, "=")
		} else if fields := f.fields(item); fields.get("value").Kind == yaml.ScalarNode || fields.get("valueFrom").Kind == yaml.MappingNode {
			s.key, s.value = fields.text("name"), fields.text("value")
			s.missing = f.valueFrom(fields.get("valueFrom"), s.key)
		}
		if s.src.Key = s.key; variableName.MatchString(s.key) {
			out = append(out, s)
		} else if !strings.Contains(s.value, "\n") { // Several lines are read as an embedded file.
			f.noteUnread(s)
		}
	}
	return out
}

// valueFrom says where Kubernetes has a variable's value from.
func (f *finder) valueFrom(n *yaml.Node, variable string) string {
	if n.Kind != yaml.MappingNode {
		return ""
	}
	where := "supplied by Kubernetes"
	for _, kind := range []struct{ field, what string }{{"secretKeyRef", "secret"}, {"configMapKeyRef", "ConfigMap"}} {
		if ref := f.fields(f.fields(n).get(kind.field)); len(ref) > 0 {
			where = "in the Kubernetes " + kind.what + " " + ref.text("name") + ", key " + ref.text("key")
		}
	}
	return "the value is " + where + "; set the variable " + variable + " in the relay's container too"
}

// embedded reads a file that stands within another as text, as a ConfigMap has it. What cannot be read is some other
// text.
func (f *finder) embedded(n *yaml.Node) {
	text := strings.TrimSpace(n.Value)
	if !strings.Contains(text, "\n") && !strings.HasPrefix(text, "{") || !mayBeEmbedded([]byte(text)) {
		return
	}
	if f.expansion += len(text); f.expansion > maxExpansion {
		f.fail(fmt.Errorf("line %d: %w", n.Line, errExpansion))
		return
	}
	before := f.err
	line := n.Line - 1
	if n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0 {
		line++
	}
	f.read([]byte(n.Value), line)
	f.err = before
}
