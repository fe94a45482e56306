package checkpoint

import (
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// Until its claim, a session does not know whether the slot lacks events. A retry can tell, unless the failure lasts.
func TestStreamStartsWithoutAClaimOnlyAfterALastingFailure(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]bool{sqlstate.QueryCanceled: false, sqlstate.InsufficientPrivilege: true} {
		s := newSession(progress.Config{Recover: true}, Stream{})
		s.db = intactConnection{}
		if starts := s.tolerate(&pgconn.PgError{Severity: "ERROR", SeverityUnlocalized: "ERROR", Code: code}) == nil; starts != want {
			t.Errorf("after SQLSTATE %s, the stream starts: %t, want %t", code, starts, want)
		}
	}
}

type intactConnection struct{ database }

func (intactConnection) broken() bool { return false }
