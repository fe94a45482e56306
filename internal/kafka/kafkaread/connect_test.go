package kafkaread_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
)

var errRefused = errors.New("connection refused")

func readerOf(bootstrap ...string) *kafkaread.Reader {
	return kafkaread.New(kafkaread.Config{
		Bootstrap:    bootstrap,
		Backoff:      func(int) time.Duration { return time.Second },
		RetryTimeout: time.Minute,
		Dial: func(ctx context.Context, addr string) (kafkaread.Conn, error) {
			switch addr {
			case "blackhole":
				<-ctx.Done()
				return kafkaread.Conn{}, ctx.Err()
			case "down":
				return kafkaread.Conn{}, errRefused
			}
			return kafkaread.Conn{Close: func() {}}, nil
		},
	})
}

func TestConnectIsBoundedByItsTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const timeout = 5 * time.Second
		began := time.Now()
		if err := readerOf("blackhole", "down", "up").Connect(t.Context(), timeout); err != nil || time.Since(began) > 0 {
			t.Errorf("with one working broker: %v after %s", err, time.Since(began))
		}
		err := readerOf("blackhole", "down").Connect(t.Context(), timeout)
		if !errors.Is(err, errRefused) || !strings.Contains(err.Error(), "blackhole does not respond") || time.Since(began) != timeout {
			t.Errorf("without one: %v after %s", err, time.Since(began))
		}
	})
}
