// Package prune deletes rows of outbox tables that are old and proven to be relayed (package proof). It owns the loop of passes,
// the deletion in small steps, and the dropping of old partitions.
package prune

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/cmd/internal/logging"
	"github.com/outbox-relay/outbox-relay/cmd/outbox-pruner/internal/catalog"
	"github.com/outbox-relay/outbox-relay/replication"
)

// Slot is a slot whose reader must have confirmed a row.
type Slot struct {
	Name        string
	Publication string // with which it is read
}

// Config is what a Pruner needs. Everything must be set.
type Config struct {
	Connect   func(ctx context.Context) (*pgx.Conn, error)
	Tables    []replication.Name
	Retention time.Duration // age at which rows go
	Slots     []Slot
	State     replication.Name // table with the ledgers
	Progress  catalog.Progress

	BatchPages     int           // that one transaction goes through at most
	Pause          time.Duration // between two that delete, at least
	ConfirmTimeout time.Duration // how long a pass waits for the slots
	DropPartitions bool          // that are old and proven as a whole
	AssumeBefore   time.Time     // rows from before it count as relayed, on the operator's word; zero for none

	Interval time.Duration // between two passes of the daemon
	Once     bool
	DryRun   bool

	Metrics *Metrics
	Log     zerolog.Logger
	Out     io.Writer // for the report of a dry run
}

// names are those of the slots.
func (c *Config) names() []string {
	names := make([]string, len(c.Slots))
	for i, s := range c.Slots {
		names[i] = s.Name
	}
	return names
}

// Pruner prunes the tables of one configuration. Make it with New.
type Pruner struct {
	cfg  Config
	log  zerolog.Logger
	last atomic.Pointer[outcome]
	told map[string]bool
	lost *logging.Repeated
}

// outcome is how the last round of passes ended, as /status shows it.
type outcome struct {
	Ready bool      `json:"ready"`
	Error string    `json:"error,omitempty"`
	At    time.Time `json:"at"`
	err   error
}

// New makes a Pruner. It does not connect; Run does.
func New(cfg Config) *Pruner {
	p := &Pruner{cfg: cfg, log: cfg.Log, told: map[string]bool{}, lost: logging.NewRepeated(cfg.Log, "pass failed, trying again", "passes succeed again")}
	p.ended(errors.New("the first pass is not finished"))
	for _, t := range cfg.Tables {
		cfg.Metrics.rows.WithLabelValues(t.String()) // there before anything has happened
	}
	return p
}

func (p *Pruner) ended(err error) {
	now := &outcome{Ready: err == nil, At: time.Now(), err: err}
	if err != nil {
		now.Error = err.Error()
	}
	p.last.Store(now)
}

// Ready is what /readyz says: nil if the last round of passes succeeded.
func (p *Pruner) Ready() error { return p.last.Load().err }

// Status is what /status shows.
func (p *Pruner) Status() any { return p.last.Load() }

const (
	backoffFirst = 500 * time.Millisecond
	backoffMost  = 30 * time.Second
)

// Run makes passes until ctx is done, or one if the configuration says so. It returns nil after a stop that was asked for and after one
// good pass. A daemon that has made a good pass goes on whatever happens: as long as it cannot prove anything, it deletes nothing.
func (p *Pruner) Run(ctx context.Context) error {
	worked := false
	for backoff := backoffFirst; ; {
		err := p.round(ctx)
		p.ended(err)
		switch {
		case ctx.Err() != nil && !p.cfg.Once:
			return nil
		case p.cfg.Once, err != nil && !worked && replication.ClassOf(err) != replication.Transient:
			return err
		case err == nil:
			p.lost.Recovered()
			worked, backoff = true, backoffFirst
			wait(ctx, p.cfg.Interval)
		default:
			p.cfg.Metrics.failures.WithLabelValues(replication.Reason(err)).Inc()
			p.lost.Failed(err, func(e *zerolog.Event) { e.Str("reason", replication.Reason(err)).Stringer("backoff", backoff) })
			wait(ctx, backoff)
			backoff = min(2*backoff, backoffMost)
		}
	}
}

// wait pauses with jitter of a tenth, so that many pruners do not come in step.
func wait(ctx context.Context, d time.Duration) {
	d += rand.N(d/5+1) - d/10
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// round makes one pass over each table. Trouble with one does not keep the others from theirs.
func (p *Pruner) round(ctx context.Context) error {
	conn, err := p.open(ctx)
	if err != nil {
		return err
	}
	defer replication.CloseSQL(conn) //nolint:errcheck // nothing depends on it
	var errs []error
	for _, table := range p.cfg.Tables {
		if err := p.pass(ctx, conn, table); err != nil {
			errs = append(errs, err)
		}
		if conn.IsClosed() {
			break
		}
	}
	if len(errs) < 2 {
		return errors.Join(errs...)
	}
	// The one that is hardest to mend decides what happens next.
	worst := slices.MaxFunc(errs, func(a, b error) int { return int(replication.ClassOf(a) - replication.ClassOf(b)) })
	return &replication.Problem{Class: replication.ClassOf(worst), Reason: replication.Reason(worst), Err: errors.Join(errs...)}
}

// session keeps the pruner out of the application's way.
//
// Nothing that the pruner commits needs to survive a crash: a row that is back is deleted again, and proof that is lost
// keeps rows. So it does not wait for the disk, nor for a synchronous standby, and the application's commits do not wait for it.
// A row that a policy hides is an error, not a row that is not there.
const session = `SET lock_timeout = '500ms'; SET statement_timeout = '1min'; SET synchronous_commit = off; SET row_security = off; SET jit = off; SET DateStyle = ISO`

func (p *Pruner) open(ctx context.Context) (*pgx.Conn, error) {
	conn, err := p.cfg.Connect(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Exec(ctx, session); err != nil {
		replication.CloseSQL(conn) //nolint:errcheck // nothing depends on it
		return nil, fmt.Errorf("set up the session: %w", err)
	}
	return conn, nil
}

// once reports true the first time for a remark.
func (p *Pruner) once(remark string) bool {
	first := !p.told[remark]
	p.told[remark] = true
	return first
}

// Namespace is what the names of all series begin with.
const Namespace = "outbox_pruner"

// Metrics are a pruner's series. Tables are few and named by the configuration, so they may be labels.
type Metrics struct {
	rows, failures    *prometheus.CounterVec
	unproven, success *prometheus.GaugeVec
}

// NewMetrics registers the series in reg.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	counter := func(name, help, label string) *prometheus.CounterVec {
		v := prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: Namespace, Name: name, Help: help}, []string{label})
		reg.MustRegister(v)
		return v
	}
	gauge := func(name, help string) *prometheus.GaugeVec {
		v := prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: Namespace, Name: name, Help: help}, []string{"table"})
		reg.MustRegister(v)
		return v
	}
	return &Metrics{
		rows:     counter("rows_deleted_total", "Rows deleted, without those of dropped partitions.", "table"),
		failures: counter("failures_total", "Passes that failed.", "reason"),
		unproven: gauge("unproven_rows", "Old rows that are kept because nothing proves that they were relayed."),
		success:  gauge("last_success_timestamp_seconds", "When the last pass succeeded."),
	}
}
