package kafka

import "time"

// lingerEnd returns until when a message may wait for others. The time counts from start, unless the message's source
// knows when its wait began.
func (s *session) lingerEnd(m *Message, start time.Time) time.Time {
	if m.LingerStart != nil {
		start = *m.LingerStart
	}
	return start.Add(s.cfg.Linger)
}

// batchesLinger is false for a transactional session, whose events linger before their transaction begins. No event
// can join it later, so a wait inside it would only delay the commit.
func (s *session) batchesLinger() bool { return s.cfg.Linger > 0 && s.txn == nil }

// nextBegin returns when the next transaction may begin. The backlog must not be empty.
func (t *transactor) nextBegin() time.Time {
	earliest := t.beganAt.Add(commitInterval)
	if _, _, full := t.backlog.Boundary(); full {
		return earliest
	}
	return later(earliest, t.session.lingerEnd(t.backlog.messages[0], t.beganAt))
}
