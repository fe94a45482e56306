package kafka

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"
)

// session is one Run, and all that is not yet acknowledged. Run's goroutine owns it and
// everything below it; the senders and control talk to it through channels.
//
// Invariants that, if broken, lose or reorder records:
//   - A partition's batches are acknowledged in order, and several are in flight only
//     while the broker enforces that order: see pipeline.
//   - Within one identity, a sequence number of a partition always means the same
//     record. So topics are never forgotten within a session.
//   - Source.Acked is called in ack alone, and ack only for a positive answer
//     about that very batch.
type session struct {
	*Producer
	intake
	questions

	txn *transactor // nil without transactions
	obs Observer    // the Producer's, or the transactor's wrapper

	topics map[string]*topic
	last   *topic // of the message before: most often this one's too
	timers timers

	mail    *mailbox       // answers to requests
	working sync.WaitGroup // goroutines that send or ask

	trouble trouble
	fatal   error // why the session ends, whatever is left

	fencedAt time.Time // since when the requests in flight are withdrawn

	batchCap int // bytes, of messages
	doneBuf  []*Message
	mailBuf  []answer
}

func newSession(p *Producer, src Source) *session {
	s := &session{
		Producer:  p,
		obs:       p.obs,
		intake:    intake{src: src, moreLeft: true, takeBuf: make([]*Message, 0, takeAtOnce)},
		questions: questions{asked: make(chan *question, 1), refreshAt: time.Now().Add(p.cfg.MetadataMaxAge)},
		topics:    make(map[string]*topic),
		mail:      newMailbox(),
		trouble:   trouble{log: p.log, obs: p.obs, state: &p.state, clock: retryClock{timeout: p.cfg.RetryTimeout, since: map[*bool]time.Time{}}},
		batchCap:  max(1, min(p.cfg.BatchSize, p.requestCap())-batchOverhead),
	}
	p.who = p.who.raised() // what the Run before left on its way must not land behind what this one sends
	p.control.resume()
	p.partitions.Store(0)
	if d := &p.cfg.DeadLetters; d.enabled() {
		t := s.topicOf(d.Topic)
		t.eager = true
		s.want(t, time.Now())
	}
	return s
}

// requestCap is how many bytes a request holds unless one record is larger. Five full requests
// leave room in the relay's default queue, and one stays below the limit of Azure Event Hubs.
func (p *Producer) requestCap() int {
	const fullRequest = 1_000_000
	return min(p.cfg.MaxRequestSize, max(p.cfg.BatchSize, fullRequest))
}

// run is the loop of Producer.Run.
func (s *session) run(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		now := time.Now()
		s.readMail(now)
		if ctx.Err() != nil {
			return s.stop(context.Cause(ctx))
		}
		s.fenceIfInDoubt(now)
		if s.txn != nil {
			s.txn.step(ctx, now)
		}
		s.expire(now)
		s.listen(now)
		s.doubt(now)
		if s.take(now); !s.moreLeft && (s.txn == nil || s.txn.mayProduce(ctx, now)) { // what waits together goes together
			s.dispatch(now)
		}
		s.ask(now)
		s.report()
		s.deadLetterLog.writeDue(now)
		if err, finished := s.finished(); finished {
			return s.stop(err)
		}
		if s.moreLeft {
			s.poll()
			continue
		}
		timer.Reset(time.Until(s.wake(now)))
		s.wait(ctx, timer.C)
	}
}

// wait blocks until there is something to do.
func (s *session) wait(ctx context.Context, timer <-chan time.Time) {
	select {
	case <-ctx.Done():
	case <-s.src.Ready():
		s.moreLeft = true
	case <-s.mail.filled:
	case q := <-s.asked:
		s.answered(q, time.Now())
	case <-timer:
	}
}

// poll looks for an answer from control without blocking; mail is read anyway.
func (s *session) poll() {
	select {
	case q := <-s.asked:
		s.answered(q, time.Now())
	default:
	}
}

// taking answers whether more messages are wanted.
func (s *session) taking() bool {
	return !s.closed && s.unsendable == nil && s.fatal == nil && s.deadLetters < maxDeadLettersWaiting
}

// finished answers whether the session has come to an end, and with what result.
func (s *session) finished() (error, bool) {
	switch {
	case s.fatal != nil:
		return s.fatal, true
	case s.trouble.expired != nil:
		return s.trouble.expired, true
	case s.held > 0 && (s.txn == nil || s.unsendable == nil): // a transaction is aborted, so nothing is gained by waiting
		return nil, false
	case s.unsendable != nil:
		return s.unsendable, true
	}
	return nil, s.closed
}

// report shows others the state when it has changed.
func (s *session) report() {
	now := &s.state
	now.Requests, now.InFlight, now.OldestRequest = 0, 0, time.Time{}
	for _, n := range s.nodes {
		for _, r := range n.requests {
			now.Requests++
			now.InFlight += r.records
			if now.OldestRequest.IsZero() || r.sentAt.Before(now.OldestRequest) {
				now.OldestRequest = r.sentAt
			}
		}
	}
	now.Queued = s.held - now.InFlight
	if *now != s.shown {
		s.show()
	}
}

// end leaves no goroutine of ours behind.
func (s *session) end() {
	if s.asking {
		s.control.stop()
	}
	for _, n := range s.nodes {
		n.waiting = nil
		if n.conn != nil && n.conn.ended() {
			s.disconnect(n)
		}
	}
	s.working.Wait()
	s.deadLetterLog.writeAll(time.Now())
	s.state = Status{Connected: s.state.Connected, LastAck: s.state.LastAck, LastError: s.state.LastError}
	s.show()
}

// lose ends the session for a reason that a new start can mend.
func (s *session) lose(format string, args ...any) {
	if s.fatal == nil {
		s.fatal = fmt.Errorf(format, args...)
	}
}

// noLimit stands for any number of records in a batch.
const noLimit = math.MaxInt

// stop ends the session: nothing new is sent, answers to what is in flight are
// awaited for a while and reported if positive, and what is left then is cut
// off, undecided. It returns err, the reason to stop.
//
// A relay that lost its slot to another must fall silent at once, or its records
// would land behind newer ones of the same key: see withdraw.
func (s *session) stop(err error) error {
	s.withdraw(time.Now())
	fence := time.NewTicker(fenceInterval)
	defer fence.Stop()
	timer := time.NewTimer(s.cfg.AbandonTimeout)
	defer timer.Stop()
	for s.busy() {
		select {
		case <-s.mail.filled:
			for _, a := range s.mail.take(nil) {
				for due := range a.inOrder {
					s.receivedLate(due)
				}
			}
		case now := <-fence.C:
			s.withdraw(now)
		case <-timer.C:
			s.abandon()
		}
	}
	return err
}

// receivedLate reports the batches that the broker has taken and leaves the
// others to the next Run.
func (s *session) receivedLate(a *answer) {
	if a.err != nil {
		s.disconnect(a.request.node)
	}
	for _, sent := range a.request.parts {
		s.recordOutcome(sent.partition, a.outcomeOf(sent.partition), time.Now())
	}
}

// abandon cuts the connections of what is still unanswered.
func (s *session) abandon() {
	for _, n := range s.nodes {
		if n.busy() {
			s.disconnect(n)
			n.requests = nil
		}
	}
	s.log.Warn().Stringer("after", s.cfg.AbandonTimeout).Msg("timed out waiting for Kafka's responses; records in flight may be duplicated")
}
