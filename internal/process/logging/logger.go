// Package logging makes the daemons' logger: readable on a terminal, JSON everywhere else, times in UTC. It changes
// none of zerolog's global settings. It also keeps repeated failures from flooding the log.
package logging

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/base/loglimit"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
)

// The formats that New knows.
const (
	Auto    = "auto"    // Console if the writer is a terminal, else JSON
	Console = "console" // for people; in color on a terminal, unless NO_COLOR is set
	JSON    = "json"    // one object a line
)

// Config are the options of a log.
type Config struct{ Level, Format string }

// Declare declares them.
func (c *Config) Declare(g *options.Group) {
	g.String(&c.Level, "log.level", "info", "minimum log level", options.OneOf("trace", "debug", "info", "warn", "error"))
	g.String(&c.Format, "log.format", Auto, "log format; auto is console on a terminal, otherwise json", options.OneOf(Auto, Console, JSON))
}

// TimeFormat is RFC 3339 with milliseconds.
const TimeFormat = "2006-01-02T15:04:05.000Z07:00"

// New returns a logger that is safe for concurrent use and writes one line at a time to w, and warnings and errors to
// each Recent too.
func New(w io.Writer, c Config, keep ...*Recent) zerolog.Logger {
	if c.Format == Console || c.Format == Auto && terminal(w) {
		w = console(w)
	}
	w = zerolog.SyncWriter(w)
	for _, r := range keep {
		w = zerolog.MultiLevelWriter(w, r)
	}
	level, _ := zerolog.ParseLevel(c.Level) // the option allows no others
	return zerolog.New(w).Level(level).Hook(zerolog.HookFunc(stamp))
}

// terminal reports whether w is one.
func terminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && (isatty.IsTerminal(f.Fd()) || isatty.IsCygwinTerminal(f.Fd()))
}

// console writes lines for people.
func console(w io.Writer) io.Writer {
	return zerolog.ConsoleWriter{
		Out: w, NoColor: !terminal(w) || os.Getenv("NO_COLOR") != "" || os.Getenv("TERM") == "dumb",
		FormatTimestamp: func(v any) string { return fmt.Sprint(v) },
		FormatPrepare:   extractAdvice,
		FormatExtra:     writeAdvice,
		FieldsExclude:   []string{adviceKey},
	}
}

// stamp adds the time. It is a hook of our own because zerolog's Timestamp takes its format and clock from
// package-wide variables.
func stamp(e *zerolog.Event, _ zerolog.Level, _ string) {
	e.Str(zerolog.TimestampFieldName, time.Now().UTC().Format(TimeFormat))
}

// recentLines is how many lines a Recent keeps.
const recentLines = 20

// Recent keeps the newest warnings and errors of a log, for a page that shows them. It is safe for concurrent use; the
// zero value is ready.
type Recent struct {
	mu    sync.Mutex
	lines []json.RawMessage // newest first
	total int
}

// Lines returns what is kept, newest first, and how many lines there have been since the start.
func (r *Recent) Lines() (lines []json.RawMessage, total int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.lines), r.total
}

// Write implements io.Writer for lines without a level, which are not kept.
func (r *Recent) Write(p []byte) (int, error) { return len(p), nil }

// WriteLevel implements zerolog.LevelWriter. Lines below a warning cost one comparison.
func (r *Recent) WriteLevel(level zerolog.Level, p []byte) (int, error) {
	if level < zerolog.WarnLevel {
		return len(p), nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines = slices.Insert(r.lines, 0, bytes.Clone(p)) // zerolog uses p again
	r.lines = r.lines[:min(len(r.lines), recentLines)]
	r.total++
	return len(p), nil
}

// Repeated logs one kind of failure that is tried again and again: the first one at once, and one with another reason; then
// at most one line in 30 s with the number of attempts, and one line when it works again, with how long that took. It is
// safe for concurrent use.
type Repeated struct {
	log       zerolog.Logger
	failed    string
	recovered string

	mu     sync.Mutex
	count  int       // failures since it last worked
	since  time.Time // when the first of them was
	limit  loglimit.Limiter
	reason string // of the last line
}

// NewRepeated returns a Repeated that writes these two messages.
func NewRepeated(log zerolog.Logger, failed, recovered string) *Repeated {
	return &Repeated{log: log, failed: failed, recovered: recovered}
}

// Failed is FailedBy without a reason.
func (r *Repeated) Failed(err error, fields ...func(*zerolog.Event)) { r.FailedBy("", err, fields...) }

// FailedBy counts a failure and logs it as a warning if it is time. Each of the functions may add fields, for
// instance the time until the next attempt; they are called only if a line is written.
func (r *Repeated) FailedBy(reason string, err error, fields ...func(*zerolog.Event)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	r.count++
	if r.count == 1 {
		r.since = now
	}
	if r.count == 1 || reason != r.reason {
		r.limit.Reset()
	}
	if !r.limit.Allow(now) {
		return
	}
	r.reason = reason
	e := r.log.Warn().Err(err).Int("attempt", r.count)
	if r.count > 1 {
		e = e.Str("failing_for", now.Sub(r.since).Round(time.Millisecond).String())
	}
	for _, add := range fields {
		add(e)
	}
	e.Msg(r.failed)
}

// Recovered logs that it works again, if it had failed; otherwise it does nothing and is cheap to call.
func (r *Repeated) Recovered() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.count == 0 {
		return
	}
	r.log.Info().Int("attempts", r.count).
		Str("took", time.Since(r.since).Round(time.Millisecond).String()).Msg(r.recovered)
	r.count = 0
}
