package options

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/shell"
	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
)

// Print returns the output of -config.print: the settings as one command line for a POSIX shell, after comments with their
// sources and the remarks, and before comments with the mistakes. A secret is hidden, and is placed in the environment,
// where ps does not see it. The error is only for the exit code, and is nil if nothing but values is missing.
func Print(program string, set []Setting, remarks []string, mistakes *MistakesError) (string, error) {
	var b strings.Builder
	writeOrigins(&b, set)
	for _, remark := range remarks {
		comment(&b, remark)
	}
	writeCommand(&b, program, set)
	rejected := writeMistakes(&b, mistakes)
	return b.String(), daemon.Reported(rejected)
}

// PrintFormat is the value of -config.print.
type PrintFormat int

// The formats of -config.print.
const (
	PrintNothing PrintFormat = iota
	PrintAsCommand
	PrintAsFile
)

const fileFormat = "file"

// PrintSwitch declares -config.print for a program that calls Print and PrintFile itself.
func (g *Group) PrintSwitch(dst *PrintFormat, help string) {
	o := declare(g, dst, "config.print", PrintNothing, "false", help, "", parsePrintFormat, nil)
	o.bool, o.variant = true, fileFormat
}

func parsePrintFormat(text string) (PrintFormat, error) {
	switch on, err := parseBool(text); {
	case strings.EqualFold(strings.TrimSpace(text), fileFormat):
		return PrintAsFile, nil
	case err != nil:
		return PrintNothing, errors.New("is not one of true, false, " + fileFormat)
	case on:
		return PrintAsCommand, nil
	}
	return PrintNothing, nil
}

// PrintConfig declares -config.print for a program that has no remarks to add. It cannot print a shared file, because
// it does not know which of the other program's options are secrets.
func (g *Group) PrintConfig() {
	const help = "print the effective configuration as a command line, and exit"
	g.Info("config.print", help, func(_ context.Context, asked *InfoError) (text string, _ error) {
		if format, _ := parsePrintFormat(asked.Value); format == PrintAsFile {
			advice := fmt.Errorf("-config.print: only %[1]s writes the file for both programs; run %[1]s -config.print=file with its options", g.set.sharing.PeerProgram)
			return "", g.set.report([]error{advice})
		}
		var set []Setting
		for _, setting := range g.set.Effective() {
			if setting.Source.Kind != Default && setting.Name != configName {
				set = append(set, setting)
			}
		}
		text, asked.failure = Print(g.set.program.Name, set, nil, asked.Mistakes)
		return text, nil
	})
}

// writeMistakes writes what keeps the command line from being one that runs, and
// returns it if it is more than values that lack.
func writeMistakes(b *strings.Builder, mistakes *MistakesError) error {
	if mistakes == nil {
		return nil
	}
	for _, m := range mistakes.Mistakes {
		word := "rejected: "
		if missing := (*MissingError)(nil); errors.As(m, &missing) {
			word = "missing: "
		}
		comment(b, word+m.Error())
	}
	if mistakes.Missing() {
		return nil
	}
	return mistakes
}

// writeOrigins says of each option where it came from.
func writeOrigins(b *strings.Builder, set []Setting) {
	width := 0
	for _, s := range set {
		width = max(width, len(s.Name))
	}
	for _, s := range set {
		text := fmt.Sprintf("%-*s  %s", width, s.Name, s.Source)
		switch {
		case s.Lacks:
			text += "; replace the placeholder with its value"
		case s.NotPath:
			text += "; " + textfile.ErrNotPath.Error()
		case s.Hidden:
			text += "; secret: replace *** with its value"
		}
		comment(b, text)
	}
}

// writeCommand writes the command line: first the environment with what is
// secret, then the program, then the flags.
func writeCommand(b *strings.Builder, program string, set []Setting) {
	for _, s := range set {
		if s.Hidden {
			fmt.Fprintf(b, "%s=%s \\\n", s.Variable, shell.Quote(s.Value))
		}
	}
	b.WriteString(program)
	for _, s := range set {
		if !s.Hidden {
			fmt.Fprintf(b, " \\\n  %s", shell.Quote("-"+s.Name+"="+s.Value))
		}
	}
	b.WriteString("\n")
}

// comment writes a line that a shell skips, whatever is in the text.
func comment(b *strings.Builder, text string) {
	b.WriteString("# " + oneLine.Replace(text) + "\n")
}

var oneLine = strings.NewReplacer("\n", " ", "\r", " ")
