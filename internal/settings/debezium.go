package settings

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
	"github.com/outbox-relay/outbox-relay/internal/config/debezium"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/router"
)

// imported reads Debezium's and Connect's configuration, and keeps what is to be said about it.
type imported struct {
	print  options.PrintFormat
	strict bool
	after  string // transforms.after
	server bool   // debezium.server
	result debezium.Result

	isOption func(name string) bool
}

// configHelp is what the help says about -config besides our own lines.
const configHelp = "; also accepts a Debezium connector configuration (JSON, Strimzi, Helm values, docker-compose, Debezium Server properties or .env) and Connect worker properties. Use - for standard input"

func (i *imported) declare(g *options.Group) {
	g.PrintSwitch(&i.print, "print the effective configuration as a command line, or with =file as a -config file for the relay and the pruner, and exit; secrets are left out, and missing options are listed")
	g.Bool(&i.strict, "config.strict", false, "reject keys that Debezium ignores, instead of logging a warning")
	g.String(new(string), "config.connector", "", "`name` of the connector to import if the files define several")
	g.List(new([]string), "config.ignore", nil, "`keys` of the imported configuration to ignore")
	g.String(&i.after, router.TransformsOption, "", `transforms applied after routing, such as [{"type": "RegexRouter", "regex": "…", "replacement": "…"}, {"type": "DropHeaders", "headers": "a,b"}, {"type": "InsertHeader", "header": "x", "value.literal": "y"}]`, options.Verbatim())
	g.Bool(&i.server, "debezium.server", false, "match Debezium Server: use the send time as the record timestamp, and ignore explicit partitions unless debezium.compatibility is 3.7 or later")
}

// Owner implements options.Importer.
func (i *imported) Owner(content []byte, isOption func(string) bool) options.Owner {
	i.isOption = isOption
	return debezium.Owner(content, isOption)
}

// Import implements options.Importer.
func (i *imported) Import(files []options.ConfigFile, env []string, given func(string) (string, bool)) ([]options.Assignment, []error) {
	connector, _ := given("config.connector")
	ignore, _ := given("config.ignore")
	i.result = debezium.Import(debezium.Input{
		Files:     files,
		Environ:   env,
		ReadFile:  textfile.Read,
		Given:     given,
		IsOption:  i.isOption,
		Connector: connector,
		Ignore:    options.SplitList(ignore),
	})
	return i.result.Flags, i.result.Refusals
}

// checkStrict implements config.strict.
func (i *imported) checkStrict() error {
	if !i.strict {
		return nil
	}
	var errs []error
	for _, key := range i.result.Ignored {
		errs = append(errs, fmt.Errorf("config.strict rejects an ignored key: %s", key))
	}
	return errors.Join(errs...)
}

// logImport logs what the operator should know about the configuration.
func logImport(log zerolog.Logger, result debezium.Result) {
	for _, notice := range result.Notices {
		log.Info().Str("notice", notice).Msg("configuration imported")
	}
	for _, warning := range result.Warnings {
		log.Warn().Str("notice", warning).Msg("imported configuration behaves differently")
	}
	if len(result.Ignored) > 0 {
		log.Warn().Strs("keys", result.Ignored).Msg("imported configuration has keys that Debezium also ignores")
	}
}

// PrintFormat returns the value of -config.print.
func (s *Settings) PrintFormat() options.PrintFormat { return s.imported.print }

// OverruledImports returns the effective value of each option that the relay overrules because it was imported. In
// the relay's own file, the imported value would be an error.
func (s *Settings) OverruledImports() map[string]string {
	values := map[string]string{}
	heartbeat := &s.heartbeat
	if len(heartbeat.ignored) > 0 && heartbeat.service.Query != s.Set.Text("heartbeat.action.query") {
		values["heartbeat.action.query"] = ""
	}
	if heartbeat.service.Interval > 0 && heartbeat.sendRecords && heartbeat.service.Record == nil && len(heartbeat.ignored) > 0 {
		values["heartbeat.records.enable"] = "false"
	}
	if s.imported.supplied(s.Set, "publication.publish.updates") {
		values["publication.publish.updates"] = strconv.FormatBool(s.Relay.Replication.PublishUpdates)
	}
	return values
}

// Imported returns the result of importing Debezium's configuration.
func (s *Settings) Imported() debezium.Result {
	result := s.imported.result
	result.Warnings = slices.Concat(result.Warnings, s.serverWarnings())
	return result
}
