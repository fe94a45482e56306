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
	drainTimeout = 30 * time.Second       // for the next event in flight to arrive; it takes milliseconds
	onceOrders   = 200                    // orders that -once writes
	onceItems    = 3                      // items added to each of them, for 1,000 events in all
	firstOrder   = "1"                    // its events wait for the creation of the topic
)

// shop sells an order a second. One goroutine owns it; billing has another one.
type shop struct {
	out       io.Writer
	conn      *pgx.Conn
	once      bool                 // write onceOrders without a pause, and print no records
	orders    int                  // so far
	written   int                  // events committed
	billed    int                  // events that billing has applied
	received  []event              // records read from Kafka
	committed map[string]time.Time // of each order
}

var errEnded = errors.New("the relay exited unexpectedly")

// trade sells until ctx is done, and waits for what was committed by then.
func (s *shop) trade(ctx context.Context, db *sql.DB, brokers []string, relayEnded <-chan struct{}) error {
	discovery := []kgo.Opt{kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(metadataAge), kgo.MetadataMaxAge(metadataAge)}
	records, err := watch(brokers, discovery)
	if err != nil {
		return err
	}
	defer records.close()
	client, err := billing.NewClient(brokers, discovery...)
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
	interval := time.Second
	if s.once {
		interval = time.Millisecond
		fmt.Fprintf(s.out, "relaying the events of %d orders ...\n", onceOrders)
	} else {
		fmt.Fprint(s.out, "A shop commits one order per second, with three events. Each line is a record read from Kafka. Ctrl-C stops it.\n\n")
		fmt.Fprintf(s.out, columns, "TOPIC", "KEY", "HEADER id", "HEADER "+typeHeader, "LATENCY", "VALUE")
	}
	ctx, finish := context.WithCancel(ctx)
	defer finish()
	tick := time.NewTicker(interval)
	defer tick.Stop()
	var late <-chan time.Time
	for stopping := ctx.Done(); stopping != nil || s.pending() > 0; {
		select {
		case <-tick.C:
			if s.once && s.awaitsTopic() {
				continue // later orders would wait for the topic too, which would distort their latency
			}
			// A transaction that has begun is finished: cut off in its commit, it would leave open what must arrive.
			err = s.sell(context.WithoutCancel(ctx))
			if s.once && s.orders == onceOrders {
				tick.Stop()
				finish()
			}
		case e := <-records.events:
			s.receive(e)
		case err = <-records.failed:
		case <-billed:
			s.billed++
		case err = <-billingEnded:
		case <-relayEnded:
			err = errEnded
		case <-stopping:
			stopping = nil
			tick.Stop()
		case <-late:
			err = fmt.Errorf("%d events have not arrived", s.pending())
		}
		if err != nil {
			return err
		}
		if stopping == nil {
			late = time.After(drainTimeout)
		}
	}
	return nil
}

// pending counts the events that the slower of the two consumers has not received.
func (s *shop) pending() int { return s.written - min(s.billed, len(s.received)) }

// awaitsTopic reports whether the consumers may still be looking for the topic that the first order creates.
func (s *shop) awaitsTopic() bool {
	return s.orders == 1 && s.pending() > 0 && time.Since(s.committed[firstOrder]) < drainTimeout
}

// sell takes an order through its life in one transaction.
func (s *shop) sell(ctx context.Context) error {
	s.orders++
	id := strconv.Itoa(s.orders)
	items := 1
	if s.once {
		items = onceItems
	}
	s.written += items + 2 // with OrderPlaced and OrderShipped
	return pgx.BeginFunc(ctx, s.conn, func(tx pgx.Tx) error {
		err := service.Place(ctx, tx, id, 1250)
		for i := 0; i < items && err == nil; i++ {
			err = service.Add(ctx, tx, id, 300)
		}
		if err == nil {
			err = service.Ship(ctx, tx, id)
		}
		s.committed[id] = time.Now()
		return err
	})
}

// columns is the layout of a printed record.
const columns = "%-18s  %-3s  %-36s  %-16s  %9s  %s\n"

// receive stores a record for the final report, and prints it.
func (s *shop) receive(e event) {
	e.latency = e.arrived.Sub(s.committed[e.Key])
	s.received = append(s.received, e)
	if !s.once {
		fmt.Fprintf(s.out, columns, e.topic, e.Key, e.ID, e.Type, milliseconds(e.latency), e.Value)
	}
}
