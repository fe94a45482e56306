package relay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

var (
	// connectBackoff is short, so that events flow soon after PostgreSQL is back.
	connectBackoff = backoff.Policy{Initial: 100 * time.Millisecond, Max: 2 * time.Second, Jitter: 0.5}
	// sessionBackoff is for retries that need an operator, or make the server decode WAL again.
	sessionBackoff = backoff.Policy{Initial: 100 * time.Millisecond, Max: 10 * time.Second, Jitter: 0.5}
)

// history is what earlier sessions mean for the backoff and the exit code.
type history struct {
	monitor *health.Monitor
	// Before the first session, a failure must not be logged as the loss of one.
	connectLog *logging.Repeated
	startLog   *logging.Repeated
	lostLog    *logging.Repeated

	failures    int  // since a session last made progress
	undelivered int  // events that were read, and that no later session has taken over
	unrecorded  bool // events were delivered, and PostgreSQL may not have stored that
	opened      bool // the latest attempt got as far as a session
	hadSession  bool // as the leader or as a standby
	established bool // the configuration has worked once

	walsender    int32     // of the last session, or 0
	standbySince time.Time // zero unless the current attempt waits for another relay
}

func newHistory(monitor *health.Monitor, mode progress.Mode, log zerolog.Logger) *history {
	session := string(mode) + " session"
	return &history{
		monitor:    monitor,
		connectLog: logging.NewRepeated(log, "cannot connect to PostgreSQL, retrying", "connected to PostgreSQL"),
		startLog:   logging.NewRepeated(log, "cannot start the "+session+", retrying", session+" started"),
		lostLog:    logging.NewRepeated(log, session+" lost, connecting again", session+" restored"),
	}
}

// standbySettleTime is how long a relay must be a standby before its failures are over. Just
// after a failed session, the holder of the slot may be that session's own walsender.
const standbySettleTime = 2 * time.Second

// standby records that another relay is responsible for all events now, unless the slot is only held by
// the walsender of this relay's lost session.
func (h *history) standby(pid int32, name string) {
	h.hadSession, h.established = true, true
	if pid == 0 || pid != h.walsender {
		h.undelivered, h.unrecorded = 0, false
	}
	h.monitor.Standby(pid, name)
	if h.standbySince.IsZero() {
		h.standbySince = time.Now()
	} else if time.Since(h.standbySince) >= standbySettleTime {
		h.progressed()
	}
}

// progressed records that the relay works, as the leader or as a standby.
func (h *history) progressed() {
	h.failures, h.undelivered = 0, 0
	h.monitor.Progressed()
	h.connectLog.Recovered()
	h.startLog.Recovered()
	h.lostLog.Recovered()
}

func (h *history) sessionEnded(kind source.Kind, result sessionResult, err error) {
	h.hadSession, h.opened, h.standbySince = true, true, time.Time{}
	h.undelivered = max(h.undelivered-result.acked, result.unacked)
	h.unrecorded = (h.unrecorded || result.acked > 0) && !result.recorded
	// A snapshot can open and still fail on its configuration, such as snapshot.where.
	readRows := result.acked+result.unacked > 0 && errclass.Of(err) == errclass.Transient
	h.established = h.established || kind != source.KindSnapshot || readRows
}

// shutdownError returns the result of a requested shutdown, given that of the last attempt.
func (h *history) shutdownError(last error) error {
	if err := shutdownError(h.undelivered, last); err != nil || !h.unrecorded {
		return err
	}
	cause := cmp.Or(last, errors.New("the progress was not stored"))
	return daemon.Unconfirmed(fmt.Errorf("%w: %w", source.ErrUnconfirmed, cause))
}

// nextDelay counts a failure and returns the time until the next attempt.
func (h *history) nextDelay(err error) time.Duration {
	policy := sessionBackoff
	if !h.opened && errclass.Of(err) == errclass.Transient {
		policy = connectBackoff
	}
	h.opened, h.standbySince = false, time.Time{}
	h.failures++
	return policy.Delay(h.failures)
}

func (h *history) failureLog(err error) *logging.Repeated {
	switch {
	case h.hadSession:
		return h.lostLog
	case errors.As(err, new(*pgconn.ConnectError)):
		return h.connectLog
	}
	return h.startLog
}

// backOff reports a failure, and waits until the next attempt is due or ctx is done.
func (h *history) backOff(ctx context.Context, err error) {
	h.monitor.Failed(err)
	reason, delay := errclass.Reason(err), h.nextDelay(err)
	h.failureLog(err).FailedBy(reason, err, func(e *zerolog.Event) {
		e.Str("reason", reason).Stringer("backoff", delay.Round(time.Millisecond))
	})
	backoff.Sleep(ctx, delay) //nolint:errcheck // the session loop checks ctx
}
