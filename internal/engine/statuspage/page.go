// Package statuspage is the page that a person sees who opens the relay's address in a browser: what it is doing, in
// words and in pictures. The page is static and asks /status once a second. It needs nothing from elsewhere, and shows no
// payload and no secret.
package statuspage

import (
	"bytes"
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html/template"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
)

var (
	//go:embed assets/page.html
	markup string
	//go:embed assets/page.css
	style string
	//go:embed assets/page.js
	script string
)

// Config is what the page shows. Everything must be set.
type Config struct {
	Status   func() health.Status // must not wait
	Log      *logging.Recent      // warnings and errors
	Version  string
	Slot     string
	Database string // without a password
	Brokers  []string
	Options  []options.Setting // effective values, secrets hidden
	PProf    bool              // profiles are served
}

// Page is the page of one relay, and what it asks for. Use New, then Run while it is served.
type Page struct {
	cfg     Config
	html    []byte
	began   time.Time
	samples samples

	subscribers atomic.Int32  // of /status/events
	stopped     chan struct{} // closed when Run returns
}

// New makes a page. It starts nothing.
func New(cfg Config) *Page {
	changed := 0
	for _, o := range cfg.Options {
		if o.Source.Kind != options.Default {
			changed++
		}
	}
	var html bytes.Buffer
	err := template.Must(template.New("page").Parse(markup)).Execute(&html, struct {
		Config
		Changed int // options that are not at their default
		Style   template.CSS
		Script  template.JS
	}{cfg, changed, template.CSS(style), template.JS(script)})
	if err != nil {
		panic("statuspage: " + err.Error()) // the template and what it is given are ours
	}
	return &Page{cfg: cfg, html: html.Bytes(), began: time.Now(), stopped: make(chan struct{})}
}

// policy lets the page load its own style and script, told by their hashes, and ask the relay; nothing else.
var policy = fmt.Sprintf("default-src 'none'; style-src %s; script-src %s; connect-src 'self'; img-src data:; "+
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'", hash(style), hash(script))

func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// ServeHTTP serves the page itself.
func (p *Page) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", policy)
	w.Header().Set("Referrer-Policy", "no-referrer")
	_, _ = w.Write(p.html) // a client that went away is not our concern
}

// answer is what /status says.
type answer struct {
	Summary Words     `json:"summary"`
	At      time.Time `json:"at"`
	Started time.Time `json:"started"`
	health.Status
	Warnings warnings `json:"warnings"`
	Samples  []sample `json:"samples,omitempty"`
}

// warnings are lines of the log.
type warnings struct {
	Lines []json.RawMessage `json:"lines"`
	Total int               `json:"total"` // since the start
}

// Status is what /status shows as JSON. Samples come only with the parameter since, which is the time of the last one that
// is known, in milliseconds since 1970.
func (p *Page) Status(r *http.Request) any {
	now := time.Now()
	a := answer{At: now, Started: p.began, Status: p.cfg.Status()}
	a.Warnings.Lines, a.Warnings.Total = p.cfg.Log.Lines()
	if since, err := strconv.ParseInt(r.FormValue("since"), 10, 64); err == nil {
		a.Samples = p.samples.after(now, since)
	}
	a.Summary = describe(&a.Status, now)
	return a
}

const (
	// every is how often a sample is taken, and the page asks.
	every = time.Second
	// kept is how many samples are remembered: 15 minutes.
	kept = 900
	// unknown stands for a value that could not be measured.
	unknown = -1
)

// sample is a line of numbers: its time in milliseconds since 1970, the lag in microseconds, events acknowledged since the
// sample before, bytes of WAL that the server keeps, 1 if the relay was ready, the backlog in a polled table, and 1 if the
// relay was a standby.
type sample [7]int64

// samples remembers how the relay was.
type samples struct {
	mu     sync.Mutex
	ring   [kept]sample
	count  int
	asked  time.Time     // when a page last wanted samples
	events uint64        // at the last sample, as the next
	delays health.Delays // of those events
}

// Run takes a sample each second until ctx is done.
func (p *Page) Run(ctx context.Context) {
	defer close(p.stopped)
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	for now := time.Now(); ; {
		p.samples.take(now, p.cfg.Status())
		select {
		case <-ctx.Done():
			return
		case now = <-ticker.C:
		}
	}
}

// Linger returns when a browser that watches has had the time to ask once more, for the last words of a relay that has ended.
func (p *Page) Linger() {
	p.samples.mu.Lock()
	watched := time.Since(p.samples.asked) < 2*every
	p.samples.mu.Unlock()
	if watched {
		<-time.After(every + every/2)
	}
}

func (s *samples) take(now time.Time, v health.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	events := v.Acked()
	x := sample{now.UnixMilli(), unknown, int64(events - s.events), unknown, 0, unknown}
	if v.NotStreaming == "" || v.State == health.PhaseSnapshot {
		x[1] = lag(now, v.Unacked.Oldest, v.Delays.Events-s.delays.Events, v.Delays.Seconds-s.delays.Seconds).Microseconds()
	}
	if v.Lag != nil {
		x[3] = v.Lag.RetainedBytes
	}
	if v.Ready {
		x[4] = 1
	}
	if v.State == health.PhaseWaitingForSlot {
		x[6] = 1
	}
	if v.Polling != nil && v.Polling.Error == "" {
		x[5] = v.Polling.Ready
	}
	s.add(x)
	s.events, s.delays = events, v.Delays
}

// lag is how late events are: those that arrived since the last sample on average, or the oldest that is on its way if
// that is later.
func lag(now, oldest time.Time, events uint64, seconds float64) (late time.Duration) {
	if events > 0 {
		late = time.Duration(seconds / float64(events) * float64(time.Second))
	}
	if !oldest.IsZero() {
		late = max(late, now.Sub(oldest))
	}
	return late
}

func (s *samples) add(x sample) {
	s.ring[s.count%kept] = x
	s.count++
}

// latest returns up to n of the newest samples, oldest first.
func (s *samples) latest(n int) (out []sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := max(0, s.count-min(n, kept)); i < s.count; i++ {
		out = append(out, s.ring[i%kept])
	}
	return out
}

// after returns the samples from behind a time, oldest first, and remembers that a page wants them.
func (s *samples) after(now time.Time, since int64) []sample {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked = now
	var out []sample
	for i := max(0, s.count-kept); i < s.count; i++ {
		if x := s.ring[i%kept]; x[0] > since {
			out = append(out, x)
		}
	}
	return out
}
