package floor

import (
	"bufio"
	"context"
	"errors"
	"io"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	readBuffer  = 256 << 10       // bytes of one read of the socket, as the relay has it
	statusEvery = time.Second     // between two reports of what is confirmed, as the relay does it
	slotTimeout = 5 * time.Second // for the process before us, which was killed a moment ago, to let go of the slot
)

// stream is a running replication stream. It belongs to one goroutine.
type stream struct {
	conn      *pgconn.PgConn
	message   func(pgoutput []byte) error // which must not keep it
	confirmed func() pglogrepl.LSN        // up to where the server may forget; 0 changes nothing
	reported  time.Time
}

// open starts the stream, as soon as no other process has the slot. dial, if not nil, makes the connection.
func (p Program) open(ctx context.Context, dial pgconn.DialFunc) (s *stream, err error) {
	config, err := pgconn.ParseConfig(p.DSN)
	if err != nil {
		return nil, err // pgconn leaves the password out
	}
	config.RuntimeParams["replication"] = "database"
	if dial != nil {
		config.DialFunc = dial
	}
	config.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend {
		return pgproto3.NewFrontend(bufio.NewReaderSize(r, readBuffer), w)
	}
	ctx, cancel := context.WithTimeout(ctx, slotTimeout)
	defer cancel()
	err = wait.Poll(ctx, 5*time.Millisecond, func(ctx context.Context) error {
		conn, err := pgconn.ConnectConfig(ctx, config)
		if err != nil {
			return err
		}
		s = &stream{conn: conn, reported: time.Now()}
		err = pglogrepl.StartReplication(ctx, conn, p.Slot, 0, pglogrepl.StartReplicationOptions{
			PluginArgs: []string{"proto_version '1'", "publication_names '" + p.Publication + "'"},
		})
		if err != nil {
			return errors.Join(err, conn.Close(ctx))
		}
		return nil
	})
	return s, err
}

// errEnough is what message returns when all was read.
var errEnough = errors.New("all rows were read")

// run reads until message has had enough (nil) or anything fails.
func (s *stream) run(ctx context.Context) error {
	for {
		received, err := s.conn.Frontend().Receive()
		if err != nil {
			return err
		}
		switch received := received.(type) {
		case *pgproto3.CopyData:
			err = s.handle(ctx, received.Data)
		case *pgproto3.ErrorResponse:
			err = pgconn.ErrorResponseToPgError(received)
		}
		if errors.Is(err, errEnough) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (s *stream) handle(ctx context.Context, data []byte) error {
	due := false
	switch data[0] {
	case pglogrepl.XLogDataByteID:
		xlog, err := pglogrepl.ParseXLogData(data[1:])
		if err != nil {
			return err
		}
		if err := s.message(xlog.WALData); err != nil {
			return err
		}
		due = time.Since(s.reported) > statusEvery
	case pglogrepl.PrimaryKeepaliveMessageByteID:
		keepalive, err := pglogrepl.ParsePrimaryKeepaliveMessage(data[1:])
		if err != nil {
			return err
		}
		due = keepalive.ReplyRequested
	}
	if !due {
		return nil
	}
	s.reported = time.Now()
	return pglogrepl.SendStandbyStatusUpdate(ctx, s.conn, pglogrepl.StandbyStatusUpdate{WALWritePosition: s.confirmed()})
}
