package repair_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

func TestTextAndAdvice(t *testing.T) {
	t.Parallel()
	cause := errors.New("it is broken")
	setup := &repair.Setup{Err: cause, Position: "my position", Recover: true}
	tests := map[string]struct {
		err    error
		text   string
		advice repair.Advice
	}{
		"SQL": {
			&repair.Problem{Err: cause, SQL: []string{"A", "B"}, Then: "restart"},
			"it is broken; run:\n\tA;\n\tB;\nthen restart",
			repair.Advice{Cause: "it is broken", Repair: "A; B", IsSQL: true, Then: "restart"},
		},
		"SQL and options": {
			&repair.Problem{Err: cause, SQL: []string{"A"}, Start: "-slot.create", Then: "remove it"},
			"it is broken; run:\n\tA;\nstart once with:\n\t-slot.create\nthen remove it",
			repair.Advice{Cause: "it is broken", Repair: "A", IsSQL: true, Then: "start once with -slot.create; then remove it"},
		},
		"options": {
			&repair.Problem{Err: cause, Start: "-slot.create"},
			"it is broken; start once with:\n\t-slot.create",
			repair.Advice{Cause: "it is broken", Repair: "-slot.create"},
		},
		"wrapped commands": {
			fmt.Errorf("kafka: %w", repair.Command(cause, "a.sh", "b.sh")),
			"kafka: it is broken:\n\ta.sh\n\tb.sh",
			repair.Advice{Cause: "kafka: it is broken", Repair: "a.sh\nb.sh"},
		},
		"step of the setup": {
			repair.SQLOrSetup(repair.Publishes, cause, "A"),
			"it is broken; run:\n\tA;",
			repair.Advice{Cause: "it is broken", Repair: "A", IsSQL: true, Step: repair.Publishes},
		},
		"setup": {
			setup,
			"it is broken; apply a migration from -print-ddl=migration, or run outbox-relay with the same options and -setup -slot.recover -table.field.position 'my position'",
			repair.Advice{Cause: "it is broken", Setup: setup},
		},
		"text that only resembles a repair": {
			errors.New("row; run:\n\tDROP TABLE orders;"),
			"row; run:\n\tDROP TABLE orders;",
			repair.Advice{Cause: "row; run:\n\tDROP TABLE orders;"},
		},
	}
	for name, tt := range tests {
		if text := tt.err.Error(); text != tt.text {
			t.Errorf("%s: the text is %q, want %q", name, text, tt.text)
		}
		if advice := repair.Explain(tt.err); advice != tt.advice {
			t.Errorf("%s: the advice is %+v, want %+v", name, advice, tt.advice)
		}
	}
}
