package replication

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
)

// A transaction finds the SQL connection busy with a probe, and its own check follows that.
func TestCheckBehindAProbe(t *testing.T) {
	t.Parallel()
	errResponse := errors.New("the server's response")
	for name, test := range map[string]struct {
		probeAge, probeLeft, check time.Duration
		want                       error
	}{
		"both share one wait":        {probeLeft: responseWait - time.Millisecond, check: time.Hour, want: errUnanswered},
		"an old probe is waited for": {probeAge: time.Minute, probeLeft: time.Millisecond, check: time.Millisecond, want: errResponse},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				delays := []time.Duration{test.probeAge + test.probeLeft, test.check}
				s := &Stream{sql: newSideConn(nil, func(ctx context.Context) (*pgx.Conn, error) {
					delay := delays[0]
					delays = delays[1:]
					return nil, errors.Join(errResponse, backoff.Sleep(ctx, delay))
				}, serverState{})}
				defer s.sql.close()
				s.startProbe(false)
				<-time.After(test.probeAge)
				began := time.Now()
				err := s.takeSnapshot(t.Context(), false)
				if waited := time.Since(began); !errors.Is(err, test.want) || waited > responseWait {
					t.Errorf("got %v after %s, want %v", err, waited, test.want)
				}
			})
		})
	}
}
