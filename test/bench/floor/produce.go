package floor

import (
	"context"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/jackc/pglogrepl"
	"github.com/twmb/franz-go/pkg/kgo"
)

// sender sends records and knows whether any is under way.
type sender struct {
	*kgo.Client
	open   atomic.Int64 // records that are not acknowledged
	failed atomic.Pointer[error]
}

// connect waits for all replicas and never for more records. Compression would only add to the latency.
func (p Program) connect() (*sender, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(p.Brokers...), kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	return &sender{Client: client}, err
}

func record(topic string, id, key, value []byte) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: key, Value: value, Headers: []kgo.RecordHeader{{Key: "id", Value: id}}}
}

// send returns the error of any record before.
func (s *sender) send(ctx context.Context, r *kgo.Record) error {
	s.open.Add(1)
	s.Produce(ctx, r, func(_ *kgo.Record, err error) {
		if err != nil {
			s.failed.CompareAndSwap(nil, &err)
		}
		s.open.Add(-1)
	})
	return s.err()
}

func (s *sender) err() error {
	if err := s.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// produce sends records like those of the backlog to the topics in turn.
func (p Program) produce(ctx context.Context) error {
	const keys = 1000 // as many as the backlog has
	s, err := p.connect()
	if err != nil {
		return err
	}
	defer s.Close()
	id, payload := []byte("00000000-0000-4000-8000-000000000000"), []byte(strings.Repeat("x", p.Payload))
	for i := range p.Rows {
		key := strconv.AppendInt([]byte("key-"), int64(i/len(p.Topics)%keys), 10)
		if err := s.send(ctx, record(p.Topics[i%len(p.Topics)], id, key, payload)); err != nil {
			return err
		}
	}
	if err := s.Flush(ctx); err != nil {
		return err
	}
	return s.err()
}

// relay sends each row at once. Without a backlog it reads without any pause.
func (p Program) relay(ctx context.Context) error {
	sender, err := p.connect()
	if err != nil {
		return err
	}
	defer sender.Close()
	open := p.openBehind
	if p.Rows == 0 {
		open = func(ctx context.Context) (*stream, error) { return p.open(ctx, nil) }
	}
	s, err := open(ctx)
	if err != nil {
		return err
	}
	var end pglogrepl.LSN // of the last transaction
	s.message = func(text []byte) error {
		message, err := pglogrepl.Parse(text)
		if err != nil {
			return err
		}
		switch message := message.(type) {
		case *pglogrepl.InsertMessage:
			row := message.Tuple.Columns // id, aggregatetype, aggregateid, type, payload
			return sender.send(ctx, record(p.Prefix+string(row[1].Data), row[0].Data, row[2].Data, row[4].Data))
		case *pglogrepl.CommitMessage:
			end = message.TransactionEndLSN
		}
		return nil
	}
	s.confirmed = func() pglogrepl.LSN {
		if sender.open.Load() > 0 {
			return 0
		}
		return end
	}
	return s.run(ctx)
}
