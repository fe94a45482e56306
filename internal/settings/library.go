package settings

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/config/sharedfile"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prunerconfig"
)

// binaryOption is an option, with all options below it, that only a binary supports.
type binaryOption struct {
	name   string
	advice string
}

const runBinary = "run the binary for this command"

// A -config file may be shared with the binary, so these options are ignored there. Only an
// option that selects a command is rejected everywhere. The first match applies.
var binaryOptions = []binaryOption{
	{"web", "serve Relay.Handler on the application's own HTTP server"},
	{"log", "set Config.Logger"},
	{"check", runBinary},
	{"setup.application.role", ""},
	{"setup", "call outboxrelay.Setup, and pass it the administrator's connection string"},
	{"show", runBinary},
	{"verify", runBinary},
	{"resend", runBinary},
	{"config.print", runBinary},
	{"dry-run", runBinary},
}

// binaryAdvice returns what to do instead of setting an option, or "" if the library supports it.
func binaryAdvice(name string) string {
	for _, option := range binaryOptions {
		if name == option.name || strings.HasPrefix(name, option.name+".") {
			return option.advice
		}
	}
	return ""
}

// ForLibrary parses the options of an embedded relay. It reads no environment variable.
func ForLibrary(version string, values map[string]string) (*Settings, error) {
	_, s := Declare(version)
	return s, libraryMistakes(s.parseValues(values))
}

// ForRouting is ForLibrary for a caller that only routes rows, and needs no brokers.
func ForRouting(values map[string]string) (*Settings, error) {
	_, s := Declare("")
	s.routingOnly = true
	withBrokers := map[string]string{"bootstrap.servers": "unused.invalid:9092"}
	maps.Copy(withBrokers, values)
	return s, libraryMistakes(s.parseValues(withBrokers))
}

// ForSetup is ForLibrary for SetUp, which needs no brokers. An empty adminURL leaves setup.url as it is.
func ForSetup(version string, values map[string]string, adminURL string) (*Settings, error) {
	_, s := Declare(version)
	found := slices.DeleteFunc(s.parseValues(values), lacksBrokers)
	if adminURL != "" {
		s.Setup.URL = func() (string, error) { return adminURL, nil }
	}
	s.Setup.On = true
	if err := s.checkSetup(); err != nil && len(found) == 0 {
		found = append(found, err)
	}
	return s, libraryMistakes(found)
}

// ForPruner parses the options of an embedded pruner, which needs no brokers.
func ForPruner(version string, values map[string]string) (*prunerconfig.Settings, error) {
	_, s := Declare(version)
	found := slices.DeleteFunc(s.parseValues(values), lacksBrokers)
	pruner, err := s.Pruner()
	if parsed, ok := errors.AsType[*options.MistakesError](err); ok {
		for _, mistake := range parsed.Mistakes {
			// Both programs check the options that they have in common.
			if !slices.ContainsFunc(found, func(earlier error) bool { return earlier.Error() == mistake.Error() }) {
				found = append(found, mistake)
			}
		}
	}
	if pruner.Prune.DryRun && len(found) == 0 { // in a file
		found = append(found, binaryOnly("dry-run", runBinary))
	}
	return pruner, libraryMistakes(found)
}

func lacksBrokers(mistake error) bool {
	missing, ok := errors.AsType[*options.MissingError](mistake)
	return ok && missing.Name == "bootstrap.servers"
}

var (
	optionName  = regexp.MustCompile(`^[^-=\s][^=\s]*$`)
	beforeValue = regexp.MustCompile(`^\s*[^=\s]*`)
)

// parseValues returns all mistakes.
func (s *Settings) parseValues(values map[string]string) (found []error) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !optionName.MatchString(name) {
			// What follows the name may be a password.
			const advice = "write it without a dash, spaces or a value, such as slot.name"
			return []error{fmt.Errorf("invalid option name %q; %s", beforeValue.FindString(name), advice)}
		}
		if advice := binaryAdvice(strings.TrimPrefix(name, sharedfile.Prefix)); advice != "" {
			found = append(found, binaryOnly(name, advice))
		}
	}
	if slices.Contains(options.SplitList(values["config"]), "-") {
		return []error{errors.New("config: the library does not read standard input; name a file")}
	}
	err := s.Set.ParseValues(values)
	if info, ok := errors.AsType[*options.InfoError](err); ok {
		return []error{binaryOnly(info.Name, runBinary)}
	}
	found = append(found, s.commandsInFiles()...)
	if parsed, ok := errors.AsType[*options.MistakesError](err); ok {
		found = append(found, parsed.Mistakes...)
	}
	return found
}

func (s *Settings) commandsInFiles() (found []error) {
	for _, setting := range s.Set.Effective() {
		for _, option := range binaryOptions {
			if setting.Name == option.name && option.advice != "" && setting.Source.Kind == options.File {
				found = append(found, binaryOnly(setting.Name, option.advice))
			}
		}
	}
	return found
}

func binaryOnly(name, advice string) error {
	return fmt.Errorf("%s: not available in an embedded relay or pruner; %s", name, advice)
}

// libraryMistakes returns nil if there are none. It advises neither -help nor an environment variable.
func libraryMistakes(found []error) error {
	if len(found) == 0 {
		return nil
	}
	for i, mistake := range found {
		if missing, ok := errors.AsType[*options.MissingError](mistake); ok && missing.Why == nil {
			found[i] = fmt.Errorf("%s is required; set it in outboxrelay.Config", missing.Name)
		}
	}
	return &options.MistakesError{Mistakes: found}
}
