// Package debezium reads configurations that were written for Debezium's Outbox Event Router, and turns them into
// options of outbox-relay. Whatever the file is (what Kafka Connect's REST API takes or answers, a Strimzi resource, Helm
// values, a docker-compose file, properties, variables), it is parsed, and whatever map in it configures a connector is
// taken, wherever it stands.
//
// It promises three things. Nothing that changes a record is dropped in silence: an option is honored, or it cannot
// matter here (the table of options has the reason), or it is refused by name. Nothing is guessed: where the bytes depend
// on something that is not in the files, the refusal says which option decides. And all that is wrong is reported at once.
//
// The package does no I/O of its own. Placeholders that stand for files are read through a function of the caller.
package debezium

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
)

// Input is all that a configuration may come from.
type Input struct {
	// Files hold one connector, and perhaps the worker that runs it, which answers what the connector leaves open.
	Files []options.ConfigFile
	// Environ is the environment, as os.Environ gives it: what placeholders stand for. Its DEBEZIUM_* variables are
	// Debezium Server's configuration, and beat the files.
	Environ []string
	// ReadFile reads the file that a placeholder names.
	ReadFile func(path string) ([]byte, error)
	// Given is what a stronger source than the configuration gives for an option of outbox-relay. It counts wherever
	// the import looks at that option, and settles what would be refused about it.
	Given func(option string) (value string, given bool)
	// IsOption recognizes the options of outbox-relay. It may be nil.
	IsOption func(name string) bool
	// Connector chooses one of several connectors.
	Connector string
	// Ignore are keys that are read as if they were not there, because the operator says that nobody needs them.
	Ignore []string
}

// Result is what a configuration comes to.
type Result struct {
	Flags    []options.Assignment // by name; none that a stronger source gives
	Notices  []string             // what the operator should know; the relay can run
	Warnings []string             // where the relay behaves differently in a way that may matter
	Ignored  []string             // keys that Debezium would ignore too, with what may be meant by them
	Refusals []error              // why the configuration cannot be taken as it is, each with the place and what settles it
}

// Import reads the files and the environment. Everything wrong with them is in the result's Refusals.
//
// A worker's properties that stand inside or among variables are a fallback. Relays already run with configurations that
// are complete without them, and importing them there would change those relays' records and partitions.
func Import(in Input) Result {
	chosen, extended := newImporter(in, withoutFallback), newImporter(in, withFallback)
	chosen.importAll()
	if len(chosen.Refusals) > 0 {
		chosen = extended
		chosen.importAll()
	} else if extended.collect() {
		chosen.warnUnusedFallback(&extended.worker)
	}
	for _, src := range slices.Compact(extended.unread) {
		chosen.warnUnread(src, "the relay reads no converter's setting in this form")
	}
	return chosen.Result
}

func newImporter(in Input, scope scope) *importer {
	im := &importer{in: in, scope: scope, table: Options(), flags: map[string]options.Assignment{}}
	im.names = placeholders{env: map[string]string{}, readFile: in.ReadFile, providers: map[string]provider{}}
	return im
}

func (im *importer) importAll() {
	if im.collect() {
		im.run()
	}
	for _, f := range im.flags {
		im.Flags = append(im.Flags, f)
	}
	slices.SortFunc(im.Flags, func(a, b options.Assignment) int { return strings.Compare(a.Name, b.Name) })
}

// importer turns what was found into flags. It works on three layers, whatever the files look like: the connector's
// options, the worker's, and the producer's.
type importer struct {
	Result
	in    Input
	scope scope
	table []Option
	flags map[string]options.Assignment

	connector layer
	worker    layer
	producer  layer
	names     placeholders
	unread    []options.Source // see finder

	server       bool   // the configuration is Debezium Server's
	cloud        bool   // Confluent Cloud's managed connector
	chain        []link // the transforms
	predicates   []string
	router       link // the Event Router among them
	decoding     bool // messages of pg_logical_emit_message are events
	skipsUpdates bool // they never reach the router
}

// run does the whole work in the order in which one step needs another.
func (im *importer) run() {
	im.checkClass()
	if !im.readChain() {
		return
	}
	im.readProviders()
	im.readConnector()
	im.readSSLMode()
	im.read(im.router.options, Router)
	im.setDefaults()
	im.readConverters()
	im.readWorker()
	im.read(&im.producer, Producer)
	im.judgeChain()
	im.routeHeartbeats()
	im.checkPrefix()
	im.readExactlyOnce()
}

// defaultOf is the source of what somebody takes if nothing is said.
func defaultOf(whose string) options.Source {
	return options.Source{Kind: options.File, Where: whose + "'s default"}
}

// located puts the place before a text, if there is one.
func located(src options.Source, text string) string {
	if src.Where == "" {
		return text
	}
	return src.String() + ": " + text
}

func (im *importer) notice(src options.Source, format string, args ...any) {
	im.Notices = append(im.Notices, located(src, fmt.Sprintf(format, args...)))
}

func (im *importer) warn(src options.Source, format string, args ...any) {
	im.Warnings = append(im.Warnings, located(src, fmt.Sprintf(format, args...)))
}

// ignore lists a key that Debezium does not read either, with the reason or what may be meant by it.
func (im *importer) ignore(s setting, why string) {
	text := s.src.String()
	if why != "" {
		text += ": " + why
	} else if len(im.Ignored) < maxSuggestions {
		text += im.suggest(s.src.Key)
	}
	im.Ignored = append(im.Ignored, text)
}

// suggest says what an unknown key may have been meant to do.
func (im *importer) suggest(key string) string {
	switch nearest := options.Nearest(key, im.spellings()); {
	case nearest == key:
		return ": it belongs in the connector's configuration, not the worker's"
	case !im.server && im.in.IsOption != nil && im.in.IsOption(key):
		return ": it has no effect in this file; to apply it, set " + repair.Option(key) + " or use a separate " + repair.Option("config") + " file"
	case nearest != "":
		return "; did you mean " + nearest + "?"
	}
	return ""
}

// refuse notes a refusal that each of the flags settles. Without one, leaving the key out does.
func (im *importer) refuse(src options.Source, flags []string, format string, args ...any) {
	reason := located(src, fmt.Sprintf(format, args...))
	switch {
	case slices.ContainsFunc(flags, im.settled):
		return
	case len(flags) > 0:
		reason += ". To continue, set " + joinOptions(flags, " or ")
	case src.Key != "":
		reason += ". If you do not need it, add " + repair.Option("config.ignore") + "=" + src.Key
	}
	im.Refusals = append(im.Refusals, errors.New(reason))
}

func joinOptions(names []string, separator string) string {
	rendered := make([]string, len(names))
	for i, name := range names {
		rendered[i] = repair.Option(name)
	}
	return strings.Join(rendered, separator)
}

// fail notes a refusal that nothing but another configuration settles.
func (im *importer) fail(src options.Source, format string, args ...any) {
	im.Refusals = append(im.Refusals, errors.New(located(src, fmt.Sprintf(format, args...))))
}

// given reports whether a stronger source sets an option, its twin that reads the same from a file, or the connection as a
// whole.
func (im *importer) given(flag string) bool {
	base := strings.TrimSuffix(flag, ".file")
	names := []string{base, base + ".file"}
	switch base {
	case "database.hostname", "database.port", "database.user", "database.password", "database.dbname":
		names = append(names, "database.url")
	}
	return slices.ContainsFunc(names, func(name string) bool { _, ok := im.in.Given(name); return ok })
}

// settled reports whether an option needs no value from the configuration.
func (im *importer) settled(flag string) bool {
	return im.given(flag) || flag == deadLetters && im.given("errors.tolerance")
}

// setFlag stores a flag, unless it is given.
func (im *importer) setFlag(name, value string, src options.Source) {
	if !im.given(name) {
		im.flags[name] = options.Assignment{Name: name, Text: value, Source: src}
	}
}

// setDefault stores a flag that nothing has set.
func (im *importer) setDefault(name, value, whose string) {
	if _, set := im.flags[name]; !set {
		im.setFlag(name, value, defaultOf(whose))
	}
}

var onePlaceholder = regexp.MustCompile(`^\$\{[^{}]*\}$`)

// lacks stores a flag whose value is not known.
func (im *importer) lacks(flag string, s setting, err error) {
	if im.settled(flag) {
		return
	}
	instead := flag
	if isSecretKey(flag) && !strings.HasSuffix(flag, "request.headers") { // on the command line ps would show it
		instead += ".file"
	}
	if isSecretKey(flag) && !onePlaceholder.MatchString(s.value) {
		s.value = "" // what stands around the placeholder may be a part of the secret
	}
	reason := strings.ReplaceAll(err.Error(), "\n", ", ")
	im.flags[flag] = options.Assignment{Name: flag, Text: s.value, Source: s.src, Lacks: fmt.Errorf("%s; otherwise set %s",
		reason, repair.Option(instead))}
}

// value is what an option comes to; ok is false if it is not set or not known.
func (im *importer) value(flag string) (value string, ok bool) {
	if value, ok := im.in.Given(flag); ok {
		return value, true
	}
	f, ok := im.flags[flag]
	return f.Text, ok && f.Lacks == nil
}

// is reports whether an option comes to a word, as Debezium reads it: in any case and with blanks around it.
func (im *importer) is(flag, word string) bool {
	value, _ := im.value(flag)
	return strings.EqualFold(strings.TrimSpace(value), word)
}

// resolve is the value of a setting with its placeholders replaced. The error says what could not be had.
func (im *importer) resolve(s setting, keep func(string) bool) (string, error) {
	if s.missing != "" {
		return "", errors.New(s.missing)
	}
	value, err := im.names.expand(s.value, keep)
	if err != nil {
		return "", err
	}
	if m := unfilled(value, isSecretKey(s.key)); m != "" {
		return "", fmt.Errorf("%s is a template placeholder that was not substituted", m)
	}
	return value, nil
}

// isSecretKey reports whether the value of a key may not be shown.
func isSecretKey(key string) bool {
	for _, end := range []string{"password", "sasl.jaas.config", "client.secret", "ssl.keystore.key", "auth.user.info", "auth.token", "request.headers"} {
		if strings.HasSuffix(key, end) {
			return true
		}
	}
	return false
}

// logic resolves a value that the import itself needs. A value that cannot be had is refused.
func (im *importer) logic(s setting, flags ...string) (string, bool) {
	value, err := im.resolve(s, nil)
	if err != nil {
		im.refuse(s.src, flags, "%v; write the value in the file", err)
	}
	return value, err == nil
}
