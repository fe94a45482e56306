package source

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestSnapshotOfAJoiningTableIsPostponedOnlyForALongRejection(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		since     func(began time.Time) time.Time
		postponed bool
	}{
		"slow, or Kafka is down": {func(time.Time) time.Time { return time.Time{} }, false},
		"many short rejections":  {func(time.Time) time.Time { return time.Now().Add(-maxRejection / 2) }, false},
		"one long rejection":     {func(began time.Time) time.Time { return began }, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				ctx, abort := context.WithCancelCause(t.Context())
				defer abort(nil)
				began := time.Now()
				var snapshots joiningSnapshots
				defer snapshots.watch(ctx, Consumer{Abort: abort, Rejection: func() (time.Time, string) { return test.since(began), "no topic" }})()
				select {
				case <-ctx.Done():
				case <-time.After(time.Hour):
				}
				if err := snapshots.postponed(); (err != nil) != test.postponed || (ctx.Err() != nil) != test.postponed {
					t.Fatalf("got %v and the session's end %v, want postponed=%t", err, ctx.Err(), test.postponed)
				} else if err != nil && !strings.Contains(err.Error(), "no topic") {
					t.Errorf("the error does not name the cause: %v", err)
				}
				<-time.After(snapshotRetry.Initial + time.Second)
				if err := snapshots.postponed(); err != nil {
					t.Errorf("the snapshot is not retried: %v", err)
				}
			})
		})
	}
}
