package source

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/background"
)

// stalledReader is a source that waits for a query, and so cannot renew its lease.
type stalledReader struct{}

func (stalledReader) describe(*Status) {}
func (stalledReader) MaySend() bool    { return false }

func TestSlowQueryIsNotLoggedAsUnreachableServer(t *testing.T) {
	t.Parallel()
	for name, watcherErr := range map[string]error{"the server responds to the watcher": nil, "it does not": context.DeadlineExceeded} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log bytes.Buffer
				m := &Manager{cfg: Config{Log: zerolog.New(&log)}, board: &board{view: view{reader: stalledReader{}, contactAt: time.Now()}}}
				stop := background.Start(t.Context(), m.logContact)
				for range 5 {
					<-time.After(sampleInterval)
					m.board.update(func(v *view) { v.sampled(watcherErr) })
				}
				stop()
				unreachable, stalled := strings.Contains(log.String(), "unreachable"), strings.Contains(log.String(), "stalled")
				if unreachable != (watcherErr != nil) || stalled == unreachable {
					t.Errorf("the log is %q", &log)
				}
			})
		})
	}
}
