package command

import (
	"io"

	"github.com/outbox-relay/outbox-relay/internal/config/debezium"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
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
	var remarks []string
	for _, notice := range imported.Notices {
		remarks = append(remarks, "notice: "+notice)
	}
	for _, warning := range imported.Warnings {
		remarks = append(remarks, "warning: "+warning)
	}
	for _, unknown := range imported.Ignored {
		remarks = append(remarks, "ignored, as by Debezium: "+unknown)
	}
	text, rejected := options.Print(settings.Program, set, remarks, mistakes)
	if _, err := io.WriteString(w, text); err != nil {
		return err
	}
	return rejected
}

// ForPrinting are the options that ask for the output, or were read for it.
var ForPrinting = map[string]bool{"config": true, "config.print": true, "config.strict": true, "config.connector": true, "config.ignore": true}
