package statuspage

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// client keeps no connection open, so that no goroutine of its own outlives a test.
var client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}

func get(t *testing.T, url string) (http.Header, string) {
	t.Helper()
	r, err := client.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil || r.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v", url, r.Status, err)
	}
	return r.Header, string(body)
}

// said is what a test looks at in an answer of /status.
type said struct {
	State   string
	Summary Words
	Samples []sample
}

func ask(t *testing.T, url string) (s said) {
	t.Helper()
	_, body := get(t, url)
	if err := json.Unmarshal([]byte(body), &s); err != nil {
		t.Fatal(err)
	}
	return s
}

// A page gets the samples that it does not have yet; somebody who only looks at /status gets none.
func TestSamples(t *testing.T) {
	t.Parallel()
	f := streamingRelay(time.Now())
	p := newPage(f)
	for i := range kept + 100 {
		p.samples.add(sample{int64(i)})
	}
	url, _ := serve(t, p)
	for query, want := range map[string]int{"": 0, "?since=x": 0, fmt.Sprintf("?since=%d", kept+97): 2} {
		got := ask(t, url+"/status"+query)
		if n := len(got.Samples); got.State != "streaming" || got.Summary.Title != "Streaming." || n != want && n != want+1 { // Run takes one
			t.Errorf("%q: %+v", query, got)
		}
	}
	if got := ask(t, url+"/status?since=0").Samples; len(got) != kept || got[0][0] < 100 {
		t.Errorf("%d samples, the first %v", len(got), got[0])
	}
}

func TestOneSample(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for name, test := range map[string]struct {
		change   func(*health.Status)
		maxDelay time.Duration
		want     sample // without its time
	}{
		"one slow event":     {func(*health.Status) {}, 201 * ms, sample{0, 201_000, 7, 23_068_672, 1, unknown}},
		"an older one waits": {func(v *health.Status) { v.Unacked.Oldest = noon.Add(-900 * ms) }, 14 * ms, sample{0, 900_000, 7, 23_068_672, 1, unknown}},
		"idle":               {func(*health.Status) {}, 0, sample{0, 0, 7, 23_068_672, 1, unknown}},
		"frozen PostgreSQL":  {postgresFrozen, 0, sample{0, unknown, 7, unknown, 0, unknown}},
		"bulk job":           {bulkJob, 0, sample{0, unknown, 7, 23_068_672, 0, unknown}},
	} {
		f := stillRelay(noon, test.change)
		var s samples
		before := f.Status()
		s.events = before.Acked() - 7
		s.take(noon, f.Status(), test.maxDelay)
		test.want[0] = noon.UnixMilli()
		if got := s.latest(1)[0]; got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

// A healthy start is not an outage, but a start that hangs or fails is.
func TestHistoryBeginsAfterTheFirstConnection(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		state func(*health.Status)
		after time.Duration
		want  int // samples, including the one at the end
	}{
		"connecting": {connecting, 2500 * time.Millisecond, 1},
		"hanging":    {connecting, startupTime + 1500*time.Millisecond, 3},
		"failing":    {postgresDown, 2500 * time.Millisecond, 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPage(stillRelay(time.Now(), test.state))
			ctx, cancel := context.WithTimeout(t.Context(), test.after)
			defer cancel()
			p.Run(ctx)
			if got := p.samples.latest(kept); len(got) != test.want {
				t.Errorf("%s: the samples are %v, want %d", name, got, test.want)
			}
		})
	}
}

func TestLagIsUnknownWhileEventsMayWaitUnread(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		state change
		want  int64
	}{
		"idle":            {nothingQueued, 0},
		"unread backlog":  {func(v *health.Status) { v.UnreadBacklog = true }, unknown},
		"unreceived WAL":  {func(v *health.Status) { v.UnreceivedSince = ago(v, 10) }, unknown},
		"polled snapshot": {polledAs(source.SendingExistingRows), unknown},
	} {
		var s samples
		if s.take(noon, stillRelay(noon, test.state, nothingQueued).Status(), 0); s.latest(1)[0][1] != test.want {
			t.Errorf("%s: the sample is %v", name, s.latest(1))
		}
	}
}

// The page keeps foreign text from becoming markup, shows no secret and needs nothing from elsewhere.
func TestDocument(t *testing.T) {
	t.Parallel()
	f := streamingRelay(time.Now())
	f.set(func(v *health.Status) { v.Slot = `"><b>x` })
	url, _ := serve(t, newPage(f))
	header, page := get(t, url)
	for _, want := range []string{">sasl.password<", ">***<", "environment variable OUTBOX_RELAY_SASL_PASSWORD", "/etc/outbox-relay.conf:3", "4 of 6 are set", "kafka-1:9092, kafka-2:9092"} {
		if !strings.Contains(page, want) {
			t.Errorf("no %q", want)
		}
	}
	if strings.Contains(page, "<b>x") || strings.Count(page, "<script") != 1 {
		t.Error("foreign text became markup")
	}
	for _, elsewhere := range []string{"http://", "https://", "src=", "@import", "url("} {
		if strings.Contains(strings.ReplaceAll(page, script, ""), elsewhere) {
			t.Errorf("the page needs something from elsewhere: %s", elsewhere)
		}
	}
	if policy := header.Get("Content-Security-Policy"); !strings.Contains(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
		t.Errorf("policy %s", policy)
	}
	if len(page) > 60_000 {
		t.Errorf("the page has %d bytes", len(page))
	}
}

// The page is shown before its first answer from /status, which may be slow during an outage.
func TestPageClaimsNothingWhileItLoads(t *testing.T) {
	t.Parallel()
	url, _ := serve(t, newPage(streamingRelay(time.Now())))
	_, page := get(t, url+"/")
	_, markup, _ := strings.Cut(page, "<main")
	markup, _, found := strings.Cut(strings.ToLower(markup), "</main>")
	for _, claim := range []string{"is empty", "since startup", "none yet"} {
		if !found || strings.Contains(markup, claim) {
			t.Errorf("the page says %q before it has any data", claim)
		}
	}
}
