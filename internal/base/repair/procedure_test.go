package repair_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

var errBroken = errors.New("it is broken")

func exampleProcedure() *repair.Procedure {
	return &repair.Procedure{
		Cause:   errBroken,
		Details: []string{"Events are at risk"},
		Steps: []repair.Step{
			repair.Do("Stop the writers"),
			repair.Run("To fix it", "A", "B"),
			repair.StartOnce("Unless it runs", repair.With("slot.create", "true")),
			repair.Do("Audit with", "-verify true"),
		},
		Alternatives: []repair.Step{repair.Run("To skip the events", "C")},
		Link:         "docs/recovery.md",
	}
}

const exampleText = `it is broken.
Events are at risk.
1. Stop the writers.
2. To fix it, run:
	A;
	B;
3. Unless it runs, start once with:
	-slot.create
4. Audit with:
	-verify true
To skip the events, run:
	C;
Other cases: docs/recovery.md`

func TestProcedureText(t *testing.T) {
	t.Parallel()
	for _, err := range []error{exampleProcedure(), exampleProcedure().Problem()} {
		if err.Error() != exampleText || !errors.Is(err, errBroken) {
			t.Errorf("%T has lost its cause, or has another text:\n%v", err, err)
		}
	}
}

func TestFieldsHaveTheWholeProcedure(t *testing.T) {
	t.Parallel()
	problem := exampleProcedure().Problem()
	got := []string{problem.Err.Error(), strings.Join(problem.SQL, "|"), problem.Start, problem.Then}
	want := []string{
		"it is broken. Events are at risk. Stop the writers. To fix it, run the repair. Unless it runs, start once with the given options",
		"A|B",
		"-slot.create",
		"audit with:\n\t-verify true\nTo skip the events, run:\n\tC;\nOther cases: docs/recovery.md",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTextFollowsChangedFields(t *testing.T) {
	t.Parallel()
	problem := exampleProcedure().Problem()
	problem.Then = "call the administrator"
	if text := problem.Error(); !strings.HasSuffix(text, "then call the administrator") || !strings.Contains(text, "Stop the writers") {
		t.Errorf("the text lacks the change or the precaution:\n%s", text)
	}
}

func TestBareProcedureOffersNoRepairToPrograms(t *testing.T) {
	t.Parallel()
	advice := repair.Explain(fmt.Errorf("start: %w", exampleProcedure()))
	if advice.Repair != "" || !strings.HasPrefix(advice.Cause, "start: it is broken. Events are at risk. 1. Stop the writers.") {
		t.Errorf("got %+v, want no repair, and the steps in the cause", advice)
	}
}

func TestContinueNumbersTheNewSteps(t *testing.T) {
	t.Parallel()
	err := repair.Continue(fmt.Errorf("start: %w", exampleProcedure()), repair.Do("Start the writers"))
	want := "start: " + strings.Replace(exampleText, "To skip", "5. Start the writers.\nTo skip", 1)
	if err.Error() != want || !errors.Is(err, errBroken) {
		t.Errorf("got\n%v\nwant\n%s", err, want)
	}
}
