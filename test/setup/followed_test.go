package setup_test

import (
	"strings"
	"testing"
)

func TestSuggestionReplacesTheListsThatHideTheTable(t *testing.T) {
	t.Parallel()
	for name, options := range map[string]string{
		"both lists":   " -schema.include.list sales -table.include.list sales.outbox_event",
		"schema list":  " -schema.include.list sales",
		"exclude list": " -schema.include.list sales -table.exclude.list sales.audit",
		"polling":      " -schema.include.list sales -table.include.list sales.outbox_event -mode polling",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, `CREATE TABLE outbox_event (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), `+columns+`)`)
			first := r.check(r.command+options, 2)
			for _, f := range first.Checks {
				if strings.Contains(f.Message, "to your outbox") && !strings.Contains(f.Message, "-schema.include.list") {
					t.Errorf("this advice would be printed again: %s", f.Message)
				}
			}
			r.repair(first, "suggestion.setup")
			command := r.find(first, "suggestion", "warning").Repair
			r.check(command, 0)
			r.start(command)
			r.insert("outbox_event", 1, 1)
			r.awaitEvents(1, 1)
		})
	}
}

func TestAdviceForAnOverlookedTableNamesTheSchemaList(t *testing.T) {
	t.Parallel()
	r := newRig(t, defaultOutbox+`; CREATE SCHEMA sales; CREATE TABLE sales.outbox (LIKE outbox)`)
	command := r.command + " -mode polling -schema.include.list public -table.include.list public.outbox"
	r.mustShell(command + ` -setup.url "$ADMIN_URL" -setup`)
	if advice := r.find(r.check(command, 0), "other_table", "warning").Message; !strings.Contains(advice, "-schema.include.list") {
		t.Errorf("this advice would be printed again: %s", advice)
	}
}
