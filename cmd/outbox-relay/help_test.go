package main

import (
	"strings"
	"testing"
)

// The help fits the narrowest terminal in use; a word that is longer stands alone.
func TestHelpIsNarrow(t *testing.T) {
	t.Parallel()
	code, help, _ := execute(t, nil, "-help", "all")
	if code != 0 {
		t.Fatalf("exit code %d", code)
	}
	for line := range strings.Lines(help) {
		line = strings.TrimSuffix(line, "\n")
		if len([]rune(line)) > 80 && strings.Contains(strings.TrimSpace(line), " ") {
			t.Errorf("wider than 80 columns: %s", line)
		}
	}
	head, tail, _ := strings.Cut(help, "\nPostgreSQL:\n")
	if !strings.Contains(head, "outbox-relay -config connector.json -config connect.properties") || !strings.Contains(tail, "\nExit codes: 0 ") {
		t.Errorf("the help does not begin with examples and end with exit codes:\n%s", help)
	}
}

func TestShortHelpFitsTwoScreens(t *testing.T) {
	t.Parallel()
	_, help, _ := execute(t, nil, "-h")
	head, options, _ := strings.Cut(help, "\n  -config file\n")
	if strings.Count(help, "\n") > 55 || !strings.Contains(head, "\nExamples:\n") || strings.Contains(head, "\n  -") || !strings.Contains(options, "\n-help all shows ") {
		t.Errorf("want at most 55 lines, with the examples, then -config and the other options, then -help all:\n%s", help)
	}
}

func TestShortHelpHasEveryCommand(t *testing.T) {
	t.Parallel()
	_, help, _ := execute(t, nil, "-h")
	for _, command := range []string{"setup", "check", "verify", "resend"} {
		if !strings.Contains(help, "\n  -"+command) {
			t.Errorf("the help lacks -%s:\n%s", command, help)
		}
	}
}

func TestHelpForOneOption(t *testing.T) {
	t.Parallel()
	for topic, want := range map[string][]string{
		"resend":    {"-resend condition", "dead-letters", "-resend.confirm"},
		"slot.name": {"-slot.name"},
		"database":  {"-database.url"},
	} {
		code, help, _ := execute(t, nil, "-help", topic)
		for _, text := range want {
			if code != 0 || !strings.Contains(help, text) || strings.Contains(help, "  -bootstrap.servers") {
				t.Errorf("-help %s: want exit code 0, %q and no other options; got %d:\n%s", topic, text, code, help)
			}
		}
	}
	if code, _, _ := execute(t, nil, "-help", "nothing"); code == 0 {
		t.Error("an unknown name is accepted")
	}
}
