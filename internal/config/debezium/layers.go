package debezium

import (
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
)

// setting is one key of a configuration with its value.
type setting struct {
	key     string // within its layer: slot.name, also where the file has debezium.source.slot.name
	value   string
	src     options.Source
	missing string // why the value is not in the file, for instance because a Kubernetes secret has it
}

// layer is a set of settings in the order of their first appearance.
type layer struct {
	keys  []string
	byKey map[string]setting
}

// set stores a setting; a later one of the same key replaces an earlier one.
func (l *layer) set(s setting) {
	if l.byKey == nil {
		l.byKey = map[string]setting{}
	}
	if _, ok := l.byKey[s.key]; !ok {
		l.keys = append(l.keys, s.key)
	}
	l.byKey[s.key] = s
}

// setDefault stores a setting unless the key has one.
func (l *layer) setDefault(s setting) {
	if !l.has(s.key) {
		l.set(s)
	}
}

func (l *layer) get(key string) (setting, bool) {
	s, ok := l.byKey[key]
	return s, ok
}

func (l *layer) has(key string) bool {
	_, ok := l.byKey[key]
	return ok
}

// each goes through the settings in order.
func (l *layer) each(yield func(setting) bool) {
	for _, k := range l.keys {
		if !yield(l.byKey[k]) {
			return
		}
	}
}

// under returns the settings whose keys begin with the prefix, by what follows it.
func (l *layer) under(prefix string) *layer {
	out := &layer{}
	for s := range l.each {
		if rest, ok := strings.CutPrefix(s.key, prefix); ok && rest != "" {
			s.key = rest
			out.set(s)
		}
	}
	return out
}

// collect reads the files and the environment into the layers. It reports false if there is no connector to speak of.
func (im *importer) collect() bool {
	var parts []part
	for _, file := range im.in.Files {
		f := &finder{file: file.Name, scope: im.scope, names: &im.names}
		f.read(file.Content, 0)
		if f.err == nil && len(f.parts) == 0 {
			f.err = errNothing
		}
		if f.err != nil {
			im.fail(options.Source{Kind: options.File, Where: file.Name}, "%v", f.err)
		}
		im.unread = append(im.unread, f.unread...)
		parts = append(parts, f.parts...)
	}
	var environ []setting
	for _, e := range im.in.Environ {
		name, value, _ := strings.Cut(e, "=")
		im.names.env[name] = value
		if s := (setting{key: name, value: value, src: options.Source{Kind: options.File, Where: "environment", Key: name}}); ownerOf(s) == server {
			environ = append(environ, s)
		}
	}
	f := &finder{names: &im.names}
	if f.take("environment", environ) {
		parts = append(parts, f.parts...)
	}
	if len(im.Refusals) > 0 || len(parts) == 0 { // a fault, or nothing of Debezium's anywhere
		return false
	}
	chosen := im.choose(parts)
	if chosen != nil {
		im.merge(parts, chosen)
	}
	return chosen != nil
}

// choose finds the one part that sets up an Event Router, or what comes next to it, so that more can be said.
func (im *importer) choose(parts []part) *part {
	var routers, others []*part
	var names []string
	for i := range parts {
		switch p := &parts[i]; {
		case p.owner < connector:
		case !p.routes():
			others = append(others, p)
		case im.in.Connector == "" || im.in.Connector == p.name:
			routers = append(routers, p)
			names = append(names, p.name)
		default:
			names = append(names, p.name)
		}
	}
	switch {
	case len(routers) == 1:
		return routers[0]
	case len(names) > 0:
		im.fail(options.Source{}, "%d connectors have an Event Router: %s. Select one with %s, and run one relay per connector",
			len(names), strings.Join(names, ", "), repair.Option("config.connector"))
	case len(others) == 0:
		im.fail(options.Source{}, "found a Kafka Connect worker configuration but no connector; add the connector's configuration with another %s",
			repair.Option("config"))
	case len(others) > 1 && others[0].owner == connector:
		im.fail(options.Source{}, "%d connectors, none with an Event Router", len(others))
	default:
		return others[0]
	}
	return nil
}

// merge fills the layers from the chosen part, from the worker's, and from what else Debezium Server reads: its files and
// variables are one configuration.
func (im *importer) merge(parts []part, chosen *part) {
	im.server = chosen.owner == server
	im.names.server = im.server
	var whole layer
	for i := range parts {
		p := &parts[i]
		var into *layer
		switch {
		case p.owner == worker:
			into = &im.worker
		case p == chosen, im.server && p.owner == server && !p.routes():
			into = &whole
		default:
			im.notice(options.Source{}, "%s is ignored; importing %s", p.name, chosen.name)
			continue
		}
		for _, s := range p.settings {
			if !slices.Contains(im.in.Ignore, s.src.Key) {
				into.set(s)
			}
		}
	}
	if im.server {
		im.readServer(&whole)
		return
	}
	im.connector = whole
}
