package database_test

import (
	"strings"
	"testing"
)

// An option that does not fit the table is fixed by changing it, so the error must not offer to discard the backlog.
func TestWrongOptionKeepsTheBacklog(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable, `ALTER TABLE outbox ADD created_at timestamptz DEFAULT now()`)
	r.stream(t).Stop(t)
	r.insert(t, "r1")
	for option, want := range map[string]string{
		"-table.field.event.timestamp=created_at":                 "set it to an empty value",
		"-table.field.event.timestamp=absent":                     "set it to an empty value",
		"-route.by.field=typo":                                    "Correct those options",
		"-table.fields.additional.placement=created_at:partition": "Change that option",
	} {
		p := r.launch(t, strings.Fields(option)...)
		p.MustEnd(t, exitConfig, want)
		if output := p.Stderr(); strings.Contains(output, "pg_drop_replication_slot") {
			t.Errorf("%s: the error offers to drop the slot:\n%s", option, output)
		}
	}
	p := r.stream(t, "-table.field.event.timestamp=")
	r.records(t, "r1")
	p.Stop(t)
}

// The option names a column that exists, so only a row shows that it is the wrong one.
func TestAdviceForUnroutableRowBeginsWithTheOptions(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable, `ALTER TABLE outbox ADD unused text`)
	r.stream(t).Stop(t)
	r.insert(t, "r1")
	p := r.launch(t, "-route.by.field=unused")
	p.MustEnd(t, exitHuman, "To skip this event")
	if before, _, _ := strings.Cut(p.Stderr(), "To send such events"); !strings.Contains(before, "correct it and restart") {
		t.Errorf("the first remedy keeps the event from its topic:\n%s", p.Stderr())
	}
	r.stream(t)
	r.records(t, "r1")
}
