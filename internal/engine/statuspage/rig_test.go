package statuspage

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fake is a relay that reports what a test wants. Its verdicts are the real ones.
type fake struct {
	mu     sync.Mutex
	now    health.Status
	step   map[string]uint64 // added to the topics each second
	since  time.Time         // when the topics had the totals in now
	oldest time.Duration     // age of the oldest event, as it stays
	still  bool              // the time of the status does not advance
}

func (f *fake) Status() health.Status {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.now
	if !f.still {
		now.At = time.Now()
		if !now.LastReceived.IsZero() {
			now.LastReceived = now.At
		}
	}
	if f.oldest > 0 && now.Unacked.Events > 0 {
		now.Unacked.Oldest = now.At.Add(-f.oldest)
	}
	now.Topics = make(map[string]health.Topic)
	for name, t := range f.now.Topics {
		t.Events += uint64(now.At.Sub(f.since).Seconds() * float64(f.step[name]))
		now.Topics[name] = t
	}
	return health.Evaluate(now, time.Minute)
}

// set changes what the relay says.
func (f *fake) set(change func(*health.Status)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(&f.now)
}

// streaming is a relay that does well.
func streamingRelay(now time.Time) *fake {
	safe := int64(9_876_543_210)
	f := &fake{
		oldest: 12 * time.Millisecond, since: now,
		step: map[string]uint64{"outbox.event.Order": 412, "outbox.event.Payment": 208, "outbox.event.Shipment": 77, "outbox.event.Customer": 6},
	}
	f.now = health.Status{
		Session: health.Session{State: health.PhaseStreaming, Since: now.Add(-3 * time.Hour)}, At: now,
		Status: source.Status{
			Mode: progress.Streams, Slot: "outbox_relay", Publication: "outbox_relay",
			SystemID: "7423981204556127081", Timeline: 3, ReceivedLSN: "5/A2F00128", ConfirmedLSN: "5/A2EFFD60",
			Catalog: source.Catalog{Slot: "active", WALStatus: "reserved", SafeBytes: &safe}, LastReceived: now,
			Lag: &source.Lag{ReceivedBytes: 0, ConfirmedBytes: 968, RetainedBytes: 23_068_672},
		},
		Unacked: health.Unacked{Events: 3, Bytes: 91_000, LimitEvents: 65536, LimitBytes: 8 << 20},
		Kafka:   health.Kafka{Status: kafka.Status{Connected: true, LastAck: now, Requests: 1, InFlight: 3}},
		Topics:  map[string]health.Topic{"outbox.event.Order": {Events: 1_204_511, Waiting: 3, LastAck: now}, "outbox.event.Payment": {Events: 618_220}, "outbox.event.Shipment": {Events: 240_118}, "outbox.event.Customer": {Events: 31_402}},
	}
	for i, name := range []string{"Order", "Order", "Payment", "Order", "Shipment", "Payment", "Order", "Customer", "Order", "Payment", "Order", "Shipment", "Order", "Order", "Payment", "Order", "Order", "Payment"} {
		f.now.Recent = append(f.now.Recent, health.Event{
			ID:    fmt.Sprintf("%08x-%04x-4%03x-a%03x-%012x", 0x59a42efd-i*0x1357bd, 0x91c4^i*77, 0x2f1+i, 0x7c1-i*9, 0x3fd20c6b91a7-int64(i)*0x2b4c8f1d3),
			Topic: "outbox.event." + name, Acked: now.Add(-time.Duration(i) * 170 * time.Millisecond), Delay: time.Duration(9+i*7%13) * time.Millisecond,
		})
	}
	return f
}

const deadLetterTopic = "shop-outbox.dead"

var someOptions = []options.Setting{
	{Name: "database.url", Value: "postgres://outbox_relay@db.internal:5432/shop?sslmode=verify-full", Source: options.Source{Kind: options.Flag}},
	{Name: "database.password.file", Value: "/run/secrets/outbox-relay", Source: options.Source{Kind: options.Environment, Where: "OUTBOX_RELAY_DATABASE_PASSWORD_FILE"}},
	{Name: "slot.name", Value: "outbox_relay"},
	{Name: "bootstrap.servers", Value: "kafka-1:9092,kafka-2:9092", Source: options.Source{Kind: options.File, Where: "/etc/outbox-relay.conf", Line: 3}},
	{Name: "sasl.password", Value: "***", Source: options.Source{Kind: options.Environment, Where: "OUTBOX_RELAY_SASL_PASSWORD"}},
	{Name: "log.level", Value: "info"},
}

// newPage makes a page of a relay, with nothing in the past.
func newPage(f *fake) *Page {
	return New(Config{
		Status: f.Status, Log: &logging.Recent{}, Version: "0.0.0-dev",
		Slot: f.now.Slot, Database: "outbox_relay@db.internal:5432/shop", Brokers: []string{"kafka-1:9092", "kafka-2:9092"}, Options: someOptions,
		TakeMaxDelay: func() time.Duration { return 14 * time.Millisecond }, DeadLetterTopic: deadLetterTopic,
	})
}

// remember fills the past of a page that does not run yet; bad says for which seconds ago the relay was not ready.
func remember(p *Page, now time.Time, bad func(ago int) bool) {
	p.began = now.Add(-3 * time.Hour)
	down := 0.0
	for ago := kept; ago > 0; ago-- {
		x := float64(kept - ago)
		at := now.Add(-time.Duration(ago) * time.Second)
		wave := 0.5 + 0.5*math.Sin(x/97) + 0.35*math.Sin(x/31+1)
		noise := math.Abs(math.Sin(x*12.9898)*43758.5453) - math.Floor(math.Abs(math.Sin(x*12.9898)*43758.5453))
		y := sample{at.UnixMilli(), int64(9000 + 7000*noise + 4000*wave), int64(420 + 260*wave + 60*noise), int64(16<<20 + int(x*90000)%(14<<20)), 1}
		if bad != nil && bad(ago) {
			down++
			y[1], y[2], y[3] = int64(down*1e6), 0, y[3]+int64(down*600_000)
			if down >= 6 {
				y[4] = 0
			}
		} else if down > 0 {
			down *= 0.86
			y[1], y[2] = y[1]+int64(down*1e6), y[2]+int64(900*min(1, down/20))
			if down < 0.01 {
				down = 0
			}
		}
		p.samples.add(y)
	}
	v := p.cfg.Status()
	p.samples.events = v.Acked()
	if v.Ready {
		p.samples.events -= 650 // so that the next sample is like these
	}
}

// serve runs a page until the function it returns is called, or the test ends.
func serve(t *testing.T, p *Page, middle ...func(http.Handler) http.Handler) (url string, stop func()) {
	t.Helper()
	mux := http.NewServeMux()
	mux.Handle("GET /{$}", p)
	mux.HandleFunc("GET /status/events", p.ServeEvents)
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, r *http.Request) {
		if err := json.NewEncoder(w).Encode(p.Status(r)); err != nil {
			t.Error(err)
		}
	})
	var h http.Handler = mux
	for _, m := range middle {
		h = m(h)
	}
	server := httptest.NewServer(h)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { p.Run(ctx) })
	end := sync.OnceFunc(func() {
		cancel()
		wg.Wait()
	})
	t.Cleanup(func() {
		end()
		server.Close()
	})
	return server.URL, end
}
