package printed

import (
	"os/exec"
	"strings"
	"testing"
)

// Read is Parse for a test.
func Read(t testing.TB, text string) Message {
	t.Helper()
	message, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return message
}

// Commands returns the steps' commands of one kind, one per line. There must be at least one.
func Commands(t testing.TB, text string, kind Kind) string {
	t.Helper()
	commands := Read(t, text).All(kind)
	if len(commands) == 0 {
		t.Fatalf("no %s in:\n%s", kind, text)
	}
	return strings.Join(commands, "\n")
}

// SQL returns the statements of the steps.
func SQL(t testing.TB, text string) string {
	t.Helper()
	return Commands(t, text, Statement)
}

// Options returns the arguments that the steps add to the next start.
func Options(t testing.TB, text string) []string {
	t.Helper()
	return Words(t, Commands(t, text, StartOptions))
}

// Choice returns the only command of the step or alternative whose prose contains a phrase.
func Choice(t testing.TB, text, phrase string) string {
	t.Helper()
	step, _ := Read(t, text).Choose(phrase)
	if len(step.Commands) != 1 {
		t.Fatalf("want one command after %q in:\n%s", phrase, text)
	}
	return step.Commands[0].Text
}

// Words lets a shell split lines of options into arguments.
func Words(t testing.TB, lines ...string) []string {
	t.Helper()
	if len(lines) == 0 {
		return nil
	}
	out, err := exec.CommandContext(t.Context(), "sh", "-c", `printf '%s\n' `+strings.Join(lines, " ")).Output()
	if err != nil {
		t.Fatalf("a shell rejects %q: %v", lines, err)
	}
	return strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
}
