package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestResendQuestionWaitsOneMinuteForItsAnswer(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		typed     string
		after     time.Duration
		interrupt time.Duration
		want      error
		wantAfter time.Duration
	}{
		"a slow yes":          {"yes\n", 59 * time.Second, time.Hour, nil, 59 * time.Second},
		"no":                  {"no\n", time.Second, time.Hour, errUnconfirmed, time.Second},
		"a late yes":          {"yes\n", 61 * time.Second, time.Hour, errUnanswered, time.Minute},
		"an unfinished line":  {"yes", time.Second, time.Hour, errUnanswered, time.Minute},
		"an interrupt, early": {"", time.Hour, time.Second, errUnconfirmed, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), test.interrupt)
				defer cancel()
				input, keyboard := io.Pipe()
				defer input.Close() //nolint:errcheck // closing a pipe cannot fail
				defer time.AfterFunc(test.after, func() { fmt.Fprint(keyboard, test.typed) }).Stop()
				asked := time.Now()
				err := ask(ctx, struct {
					io.Reader
					io.Writer
				}{input, io.Discard})
				if took := time.Since(asked); !errors.Is(err, test.want) || took != test.wantAfter {
					t.Errorf("got %v after %s, want %v after %s", err, took, test.want, test.wantAfter)
				}
			})
		})
	}
}
