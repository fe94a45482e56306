package brokerlist

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

const dialTimeout = 30 * time.Second

// dialSilent fails as a connection does whose packets are dropped.
func dialSilent(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(dialTimeout):
		return os.ErrDeadlineExceeded
	}
}

func TestRetriesFailedAddressWhileSilentOneIsPending(t *testing.T) {
	t.Parallel()
	const outage = 3 * time.Second
	for _, addrs := range [][]string{{"silent", "restarting"}, {"restarting", "silent"}} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			_, ok := TryAny(t.Context(), addrs, ConnectHeadStart, func(ctx context.Context, addr string) error {
				switch {
				case addr == "silent":
					return dialSilent(ctx)
				case time.Since(start) < outage:
					return syscall.ECONNREFUSED
				}
				return nil
			})
			if took := time.Since(start); !ok || took > outage+retryInterval {
				t.Errorf("%v: connected: %t, after %v", addrs, ok, took)
			}
		})
	}
}

func TestDoesNotRetryOnceEveryAddressHasFailed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		failed, ok := TryAny(t.Context(), []string{"a", "b"}, ConnectHeadStart, func(context.Context, string) error {
			attempts.Add(1)
			return syscall.ECONNREFUSED
		})
		if ok || len(failed) != 2 || attempts.Load() != 2 {
			t.Errorf("%d attempts gave %v", attempts.Load(), failed)
		}
	})
}

func TestPendingRetryNeitherDelaysNorReplacesTheErrors(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		failed, _ := TryAny(t.Context(), []string{"silent", "refusing at first"}, ConnectHeadStart, func(ctx context.Context, addr string) error {
			if addr != "silent" && time.Since(start) < retryInterval {
				return syscall.ECONNREFUSED
			}
			return dialSilent(ctx)
		})
		want := []error{os.ErrDeadlineExceeded, syscall.ECONNREFUSED}
		if took := time.Since(start); took != dialTimeout || !slices.EqualFunc(failed, want, errors.Is) {
			t.Errorf("got %v after %v", failed, took)
		}
	})
}
