package source

import (
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
)

// PostgreSQL hides the state and age of another role's transaction. An age of 0s would make the blocker look harmless.
func TestBlockersStateAndAgeAreLoggedOnlyIfVisible(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		state string
		age   time.Duration
		want  string
	}{
		{"active", time.Minute, `"pid":42,"application_name":"shop","state":"active","age":"1m0s","message"`},
		{"", 0, `"pid":42,"application_name":"shop","message"`},
	} {
		var log strings.Builder
		report := &reporter{log: zerolog.New(&log)}
		report.WaitingForTransaction(42, "shop", test.state, test.age)
		if !strings.Contains(log.String(), test.want) {
			t.Errorf("logged %s, want %s", &log, test.want)
		}
	}
}
