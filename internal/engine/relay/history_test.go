package relay

import (
	"io"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/engine/source"
)

func TestBackoffStaysShortWhileDatabaseIsUnreachable(t *testing.T) {
	t.Parallel()
	h := history{failures: 100}
	h.sessionEnded(source.KindStream, sessionResult{}, io.EOF)
	if got := h.nextDelay(io.EOF); got < 5*time.Second {
		t.Errorf("a session that keeps failing is retried after %v", got)
	}
	if got := h.nextDelay(io.EOF); got > 3*time.Second {
		t.Errorf("an unreachable server is retried after %v", got)
	}
	if got := h.nextDelay(&pgconn.PgError{Code: "28P01"}); got < 5*time.Second {
		t.Errorf("a rejected password is retried after %v", got)
	}
}

func TestExitCodeCoversWhatEarlierSessionsHaveLeft(t *testing.T) {
	t.Parallel()
	const clean, duplicates = 0, 4
	for name, test := range map[string]struct {
		sessions []sessionResult
		want     int
	}{
		"unacknowledged, then partly delivered": {[]sessionResult{{unacked: 3}, {acked: 2, recorded: true}}, duplicates},
		"unacknowledged, then delivered":        {[]sessionResult{{unacked: 3}, {acked: 3, recorded: true}}, clean},
		"unconfirmed, then idle":                {[]sessionResult{{acked: 3}, {}}, duplicates},
		"unconfirmed, then confirmed":           {[]sessionResult{{acked: 3}, {recorded: true}}, clean},
	} {
		var h history
		for _, result := range test.sessions {
			h.sessionEnded(source.KindStream, result, io.EOF)
		}
		if got := ExitCode(h.shutdownError(nil)); got != test.want {
			t.Errorf("%s: exit code %d, want %d", name, got, test.want)
		}
	}
}
