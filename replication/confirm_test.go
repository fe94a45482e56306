package replication

import (
	"encoding/binary"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/sqlstate"
)

// A scriptedStream has received more than its Handler has delivered.
const (
	startLSN     pglogrepl.LSN = 100
	deliveredLSN pglogrepl.LSN = 200
	receivedLSN  pglogrepl.LSN = 300
)

// statusRecorder is a connection that keeps the flush position of each status update. That position moves the slot.
type statusRecorder struct {
	peer
	flushed []pglogrepl.LSN
}

func (r *statusRecorder) SetWriteDeadline(time.Time) error { return nil }

func (r *statusRecorder) Write(update []byte) (int, error) {
	const flushOffset = 1 + 4 + 1 + 8 // 'd', length, 'r', write position
	r.flushed = append(r.flushed, pglogrepl.LSN(binary.BigEndian.Uint64(update[flushOffset:])))
	return len(update), nil
}

// laggingHandler waits for Kafka, so its position does not move.
type laggingHandler struct {
	Handler
	confirmed  pglogrepl.LSN
	keepalives int
}

func (h *laggingHandler) Confirmed() pglogrepl.LSN { return h.confirmed }
func (h *laggingHandler) Tick() error              { return nil }
func (h *laggingHandler) Flush()                   {}

func (h *laggingHandler) Keepalive(pglogrepl.LSN) error {
	h.keepalives++
	return nil
}

// scriptedStream gets its messages from the test, because a real server sends some of them only at moments
// that a test cannot choose. Its SQL connection finds the server shutting down.
type scriptedStream struct {
	*Stream
	t       *testing.T
	updates *statusRecorder
	handler *laggingHandler
}

// withScriptedStream runs a test on a fake clock.
func withScriptedStream(t *testing.T, test func(*testing.T, scriptedStream)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		updates := new(statusRecorder)
		link := &Link{wire: &wire{Conn: updates}}
		link.wire.touch(time.Now())
		link.cfg.setDefaults()
		link.cfg.Connect = func() (*pgx.ConnConfig, error) { return nil, &pgconn.PgError{Code: sqlstate.CannotConnectNow} }
		link.walsender.server.clock = serverClock{local: time.Now(), server: time.Now()}
		link.lease = newLease(link.wire, senderTimeout, link.walsender.server.clock)
		link.feedback = &feedback{conn: updates, lease: link.lease}
		stream := link.Stream(nil, Position{Confirmed: startLSN}, nil)
		defer stream.sql.close()
		stream.received = receivedLSN
		test(t, scriptedStream{Stream: stream, t: t, updates: updates, handler: &laggingHandler{confirmed: deliveredLSN}})
	})
}

func (s scriptedStream) feed(message pgproto3.BackendMessage) error {
	return s.handle(s.t.Context(), s.t.Context(), message, s.handler)
}

// The last byte of a keepalive.
const (
	noReply byte = iota
	replyRequested
)

func (s scriptedStream) feedKeepalive(sent time.Time, reply byte) error {
	data := binary.BigEndian.AppendUint64([]byte{pglogrepl.PrimaryKeepaliveMessageByteID}, uint64(receivedLSN))
	data = binary.BigEndian.AppendUint64(data, uint64(sent.UnixMicro()-postgresEpoch))
	return s.feed(&pgproto3.CopyData{Data: append(data, reply)})
}

func TestEveryStatusUpdateConfirmsOnlyWhatIsDelivered(t *testing.T) {
	t.Parallel()
	for name, send := range map[string]func(scriptedStream) error{
		"requested by the server": func(s scriptedStream) error { return s.feedKeepalive(time.Now(), replyRequested) },
		"periodic":                func(s scriptedStream) error { return s.tick(s.handler) },
		"repeated while the reader waits": func(s scriptedStream) error {
			defer s.feedback.repeat(0)
			return s.tick(s.handler)
		},
		"at a shutdown that interrupts the wait for a standby": func(s scriptedStream) error {
			s.server.standbys = "standby"
			return s.awaitVisible(s.t.Context(), s.t.Context(), Transaction{XID: 7}, s.handler)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withScriptedStream(t, func(t *testing.T, s scriptedStream) {
				err := send(s)
				if got := slices.Compact(s.updates.flushed); !slices.Equal(got, []pglogrepl.LSN{deliveredLSN}) {
					t.Errorf("confirmed %v, want only %s (error: %v)", got, deliveredLSN, err)
				}
			})
		})
	}
}

func TestPositionBeyondTheStreamIsNeverConfirmed(t *testing.T) {
	t.Parallel()
	withScriptedStream(t, func(t *testing.T, s scriptedStream) {
		s.handler.confirmed = receivedLSN + 1
		if err := s.tick(s.handler); err == nil || len(s.updates.flushed) > 0 {
			t.Errorf("confirmed %v with the error %v, want only an error", s.updates.flushed, err)
		}
	})
}

// The Handler does not know yet that a transaction is open, so it would confirm the keepalive's position.
func TestKeepaliveDoesNotOvertakeAWithheldBegin(t *testing.T) {
	t.Parallel()
	withScriptedStream(t, func(t *testing.T, s scriptedStream) {
		begin := make([]byte, xlogHeader+beginSize)
		begin[0], begin[xlogHeader] = pglogrepl.XLogDataByteID, byte(pglogrepl.MessageTypeBegin)
		err := errors.Join(s.feedKeepalive(time.Now(), noReply), s.feed(&pgproto3.CopyData{Data: begin}), s.feedKeepalive(time.Now(), noReply))
		if err != nil || s.handler.keepalives != 1 {
			t.Errorf("the Handler got %d keepalives, want only the one before the Begin (error: %v)", s.handler.keepalives, err)
		}
	})
}

// PostgreSQL 18 and later only warn, and the next confirmation would pass the skipped rows.
func TestWarningAboutSkippedRowsEndsTheStream(t *testing.T) {
	t.Parallel()
	withScriptedStream(t, func(t *testing.T, s scriptedStream) {
		err := s.feed(&pgproto3.NoticeResponse{Code: "55000", Message: `skipped loading publication "outbox"`})
		if err == nil || errclass.Of(err) != errclass.Human {
			t.Errorf("got %v, want an error that needs an operator", err)
		}
	})
}

// A standby may have taken over while the keepalive was waiting in a proxy, which acknowledges the status updates.
func TestOnlyARecentKeepaliveRestoresTheLease(t *testing.T) {
	t.Parallel()
	for age, want := range map[time.Duration]bool{0: true, senderTimeout: false} {
		withScriptedStream(t, func(t *testing.T, s scriptedStream) {
			var until time.Time
			s.lease.observe(func(reported time.Time) { until = reported })
			for range 2 * senderTimeout / time.Second {
				<-time.After(time.Second)
				s.feedback.repeat(0)
			}
			if err := errors.Join(s.feedKeepalive(time.Now().Add(-age), noReply), s.tick(s.handler)); err != nil {
				t.Fatal(err)
			}
			if got := until.After(time.Now()); got != want {
				t.Errorf("after a keepalive that is %s old, the lease holds: %t, want %t", age, got, want)
			}
		})
	}
}

func TestLeaseEndsAsSoonAsTheServerEndsTheStream(t *testing.T) {
	t.Parallel()
	const adminShutdown = "57P01"
	for _, last := range []pgproto3.BackendMessage{&pgproto3.CopyDone{}, &pgproto3.ErrorResponse{Code: adminShutdown}} {
		withScriptedStream(t, func(t *testing.T, s scriptedStream) {
			var until time.Time
			s.lease.observe(func(reported time.Time) { until = reported })
			if err := s.feed(last); err == nil || until.After(time.Now()) {
				t.Errorf("after %T, the lease lasts another %s (error: %v)", last, time.Until(until), err)
			}
		})
	}
}
