package relay

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// sampleEvery is how often the server is looked at from outside.
const sampleEvery = 5 * time.Second

// Watch keeps looking at the server from outside until ctx is done, for Status. A stream cannot tell that it is dead.
// It looks for what the mode needs that was asked for, so a change of the mode that is stuck shows.
func (r *Relay) Watch(ctx context.Context) {
	if r.cfg.Mode == polling.Polls {
		polling.Watch(ctx, *r.cfg.Polling, sampleEvery, func(s polling.Sample) { r.polled.Store(&s) })
		return
	}
	w := watcher{Relay: r, backlog: backlog{progress: r.newProgress()}}
	start.Watch(ctx, r.cfg.Replication, sampleEvery, w.take)
}

// watcher tells what it sees in the log, and ends a session that keeps the server from shutting down.
type watcher struct {
	*Relay
	backlog  backlog
	unfit    string    // why new rows may not be relayed, as last logged
	refusing time.Time // since when the server refuses connections
	warned   bool      // that commits wait for this relay
}

func (w *watcher) take(s start.Sample) {
	w.sample.Store(&s)
	now := w.Status()
	if w.standby.Load().over() {
		w.behind.Recovered()
	}
	w.letGo(s.Err, now.Unacked.Events)
	if s.Err != nil {
		w.log.Debug().Err(s.Err).Msg("slot could not be looked up")
		w.backlog.forget()
		return
	}
	w.outboxes.learn(s.Facts, s.At)
	w.warnSync(s.Slot())
	streaming := !now.LastReceived.IsZero()
	if streaming && s.At.After(now.Since) { // a first start makes the publication
		w.tellTables(s.Tables)
	}
	if streaming && now.Lag != nil {
		w.backlog.look(s.At, now.Lag.ReceivedBytes, now.Acked())
	} else {
		w.backlog.forget()
	}
}

// Acked is how many events went to Kafka since the start.
func (s *Status) Acked() (events uint64) {
	for _, t := range s.Topics {
		events += t.Events
	}
	return events
}

// tellTables logs once when publication and tables stop being as they must be, and
// once when they are again.
func (w *watcher) tellTables(err error) {
	if said(err) == w.unfit {
		return
	}
	w.unfit = said(err)
	if err == nil {
		w.log.Info().Msg("new rows are relayed again; look for those committed in between: what was not published never comes through the slot")
		return
	}
	w.log.Error().Err(err).Str("reason", replication.Reason(err)).Msg("new rows may not be relayed")
}

// warnSync tells once that commits wait for this relay.
func (w *watcher) warnSync(slot *start.Slot) {
	if slot == nil || slot.Sync == "" || slot.Sync == "async" || w.warned {
		return
	}
	w.warned = true
	w.log.Warn().Str("sync_state", slot.Sync).Str("application_name", w.cfg.Replication.ApplicationName).
		Msg("PostgreSQL counts the relay as a synchronous standby: commits wait for Kafka; name the real standbys in synchronous_standby_names")
}

var errShuttingDown = errors.New("PostgreSQL is shutting down and would wait until everything is read and confirmed")

// letGoAfter is how long a shutdown may take that has nothing to wait for from the brokers.
const letGoAfter = 2 * time.Second

// letGo ends the session if the server refuses new connections while it still
// streams: that is a fast shutdown, which waits until all WAL is decoded, and everything
// sent is confirmed. Without the brokers that would be for ever, and what is not
// confirmed is sent again anyway. After a failure a sample comes each second.
func (w *watcher) letGo(err error, unacked int) {
	if replication.Reason(err) != "cannot_connect_now" {
		w.refusing = time.Time{}
		return
	}
	if w.refusing.IsZero() {
		w.refusing = time.Now()
	}
	if unacked == 0 && time.Since(w.refusing) < letGoAfter {
		return
	}
	if cancel := w.cut.Load(); cancel != nil {
		(*cancel)(errShuttingDown)
	}
}

// standbyWait is what the server said when it last held events back for a standby.
type standbyWait struct {
	at      time.Time
	message string
}

// over reports that it holds none back any more. It says it again whenever the stream asks for
// a sign, which it does after 5 s of silence.
func (s *standbyWait) over() bool { return s == nil || time.Since(s.at) > 12*time.Second }

// heldBack is why events wait although the server answers, nil if none does.
func (r *Relay) heldBack() error {
	if err := r.outboxes.holding(); err != nil {
		return err
	}
	if s := r.standby.Load(); !s.over() {
		return fmt.Errorf("PostgreSQL holds events back until a standby has them: %s", s.message)
	}
	return nil
}
