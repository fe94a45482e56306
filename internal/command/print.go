package command

import (
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/config/debezium"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/settings"
)

// printConfig is -config.print: everything that is set, whatever it was set by, as one
// command line for a POSIX shell, with comments before it. A secret is not shown;
// its place is the environment, where ps does not see it. What is wrong stands below:
// the error is for the exit code only, and there is none if nothing but values lack.
func printConfig(imported debezium.Result, w io.Writer, all []options.Setting, mistakes *options.MistakesError) error {
	var set []options.Setting
	for _, s := range all {
		if s.Source.Kind != options.Default && !ForPrinting[s.Name] {
			set = append(set, s)
		}
	}
	text, rejected := options.Print(settings.Program, set, importRemarks(imported), mistakes)
	if _, err := io.WriteString(w, text); err != nil {
		return err
	}
	return rejected
}

// printFile is -config.print=file. The output is usually redirected, so what remains to be done goes to stderr too.
func printFile(s *settings.Settings, p daemon.Process, mistakes *options.MistakesError) error {
	prunerWarnings := prunerWarnings(s)
	text, toSupply, err := s.Set.PrintFile(options.FileRequest{
		Remarks: slices.Concat(importRemarks(s.Imported()), prunerWarnings),
		Skip:    belongsToCommand,
		Values:  s.OverruledImports(),
		CanWait: isConnectionOption,
		Marker:  "mode",
	}, mistakes)
	if err != nil {
		return err
	}
	if _, err := io.WriteString(p.Stdout, text); err != nil {
		return err
	}
	var remaining strings.Builder
	for _, sentence := range toSupply {
		remaining.WriteString("to supply: " + sentence + "\n")
	}
	for _, warning := range prunerWarnings {
		remaining.WriteString(warning + "\n")
	}
	_, err = io.WriteString(p.Stderr, remaining.String())
	return err
}

// belongsToCommand selects the options of commands that run once. In a file, they would turn every start into that command.
func belongsToCommand(name string) bool {
	command, _, _ := strings.Cut(name, ".")
	return ForPrinting[name] || name == "setup" || name == "check" || name == "dry-run" || command == "show" || command == "verify" || command == "resend"
}

// isConnectionOption selects the options that say where and as whom to connect. They do not affect the records.
func isConnectionOption(name string) bool {
	group, _, _ := strings.Cut(name, ".")
	return slices.Contains([]string{"database", "bootstrap", "sasl", "ssl"}, group)
}

// prunerWarnings returns what the pruner would reject, such as a selection of tables that does not name any.
func prunerWarnings(s *settings.Settings) (warnings []string) {
	_, err := s.Pruner()
	if found, ok := errors.AsType[*options.MistakesError](err); ok {
		for _, mistake := range found.Mistakes {
			warnings = append(warnings, "before you start outbox-pruner: "+mistake.Error())
		}
	}
	return warnings
}

func importRemarks(imported debezium.Result) (remarks []string) {
	for _, notice := range imported.Notices {
		remarks = append(remarks, "notice: "+notice)
	}
	for _, warning := range imported.Warnings {
		remarks = append(remarks, "warning: "+warning)
	}
	for _, unknown := range imported.Ignored {
		remarks = append(remarks, "ignored, as by Debezium: "+unknown)
	}
	return remarks
}

// ForPrinting are the options that ask for the output, or were read for it.
var ForPrinting = map[string]bool{"config": true, "config.print": true, "config.strict": true, "config.connector": true, "config.ignore": true}
