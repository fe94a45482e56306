// Package statuspage is the page that a person sees who opens the relay's address in a browser: what it is doing, in
// words and in pictures. The page is static and asks /status once a second. It needs nothing from elsewhere, and shows no
// payload and no secret.
package statuspage

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html/template"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/process/logging"
	"github.com/outbox-relay/outbox-relay/internal/process/pagestyle"
	"github.com/outbox-relay/outbox-relay/internal/process/web"
)

var (
	//go:embed assets/page.html
	markup string
	//go:embed assets/*.js
	scriptFiles embed.FS
)

// script is one module, in which each file may use the names of those before it.
var script = concatenate("format.js", "dom.js", "headline.js", "history.js", "charts.js", "cursor.js", "facts.js", "lists.js", "request.js", "main.js")

func concatenate(names ...string) string {
	var all []byte
	for _, name := range names {
		text, err := scriptFiles.ReadFile("assets/" + name)
		if err != nil {
			panic("statuspage: " + err.Error()) // the files are embedded
		}
		all = append(all, text...)
	}
	return string(all)
}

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

	TakeMaxDelay    func() time.Duration // the longest latency of the events that were acknowledged since its last call
	DeadLetterTopic string               // empty without dead letters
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
	began := time.Now()
	var html bytes.Buffer
	err := template.Must(template.New("page").Parse(markup)).Execute(&html, struct {
		Config
		Changed int    // options that are not at their default
		Started string // as in /status, which tells the script when another process responds
		Style   template.CSS
		Script  template.JS
	}{cfg, changed, began.Format(time.RFC3339Nano), template.CSS(pagestyle.CSS), template.JS(script)})
	if err != nil {
		panic("statuspage: " + err.Error()) // the template and what it is given are ours
	}
	return &Page{cfg: cfg, html: html.Bytes(), began: began, stopped: make(chan struct{})}
}

// policy lets the page load its own style and script, told by their hashes, and ask the relay; nothing else.
var policy = fmt.Sprintf("default-src 'none'; style-src %s; script-src %s; connect-src 'self'; img-src data:; "+
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'", hash(pagestyle.CSS), hash(script))

func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// ServeHTTP serves the page itself.
func (p *Page) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", policy)
	w.Header().Set("Referrer-Policy", "no-referrer")
	web.WriteBody(w, r, p.html)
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
	a := answer{Started: p.began, Status: p.cfg.Status()}
	a.At = a.Status.At
	a.Warnings.Lines, a.Warnings.Total = p.cfg.Log.Lines()
	if since, err := strconv.ParseInt(r.FormValue("since"), 10, 64); err == nil {
		a.Samples = p.samples.after(since)
	}
	a.Summary = describe(&a.Status, p.cfg.DeadLetterTopic)
	return a
}
