package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/examples/orders/billing"
	"github.com/outbox-relay/outbox-relay/examples/orders/service"
)

const (
	metadataAge  = 100 * time.Millisecond // to find the topic soon after the relay has made it
	drainTimeout = 30 * time.Second       // for events under way to arrive; they take milliseconds
	eventsEach   = 3                      // of an order
)

// shop sells an order a second. One goroutine owns it; billing has another one.
type shop struct {
	out       io.Writer
	conn      *pgx.Conn
	orders    int                  // so far
	open      int                  // events that have not arrived
	committed map[string]time.Time // of each order
}

var errEnded = errors.New("the relay ended by itself")

// trade sells until ctx is done, and waits for what was committed by then.
func (s *shop) trade(ctx context.Context, db *sql.DB, brokers []string, relayEnded <-chan struct{}) error {
	client, err := billing.NewClient(brokers, kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(metadataAge), kgo.MetadataMaxAge(metadataAge))
	if err != nil {
		return err
	}
	defer client.Close()
	consuming, stop := context.WithCancel(context.WithoutCancel(ctx))
	billed, billingEnded := make(chan billing.Event), make(chan error, 1)
	go func() {
		billingEnded <- billing.Consume(consuming, client, db, func(e billing.Event, _ bool) {
			select {
			case billed <- e:
			case <-consuming.Done():
			}
		})
		close(billingEnded)
	}()
	defer func() {
		stop()
		for range billingEnded { // it still uses the client
		}
	}()
	fmt.Fprint(s.out, "A shop sells an order a second. Each has three events: it is placed, an item is added, it is shipped.\n"+
		"A line is an event that a consumer has read from Kafka, with the time since its commit. Ctrl-C ends it.\n\n")
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var late <-chan time.Time
	for stopping := ctx.Done(); stopping != nil || s.open > 0; {
		select {
		case <-tick.C:
			// A transaction that has begun is finished: cut off in its commit, it would leave open what must arrive.
			err = s.sell(context.WithoutCancel(ctx))
		case e := <-billed:
			s.show(e)
		case err = <-billingEnded:
		case <-relayEnded:
			err = errEnded
		case <-stopping:
			stopping, late = nil, time.After(drainTimeout)
			tick.Stop()
		case <-late:
			err = fmt.Errorf("%d events have not arrived", s.open)
		}
		if err != nil {
			return err
		}
	}
	fmt.Fprintf(s.out, "\n%d orders, and all of their events have arrived\n", s.orders)
	return nil
}

// sell takes an order through its life in one transaction.
func (s *shop) sell(ctx context.Context) error {
	s.orders++
	id := strconv.Itoa(s.orders)
	s.open += eventsEach
	return pgx.BeginFunc(ctx, s.conn, func(tx pgx.Tx) error {
		err := service.Place(ctx, tx, id, 1250)
		if err == nil {
			err = service.Add(ctx, tx, id, 300)
		}
		if err == nil {
			err = service.Ship(ctx, tx, id)
		}
		s.committed[id] = time.Now()
		return err
	})
}

func (s *shop) show(e billing.Event) {
	s.open--
	took := time.Since(s.committed[e.Order])
	fmt.Fprintf(s.out, "%s  %7.2f ms  order %-4s  after event %d: %-8s  %4d cents\n", time.Now().Format("15:04:05.000"), took.Seconds()*1000, e.Order, e.Sequence, e.State, e.Total)
}
