package statuspage

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/test/harness/timed"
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
	f := streamingRelay(noon)
	f.step, f.oldest = nil, 0
	var s samples
	s.take(noon, f.Status())
	f.set(func(v *health.Status) { v.Topics["outbox.event.Order"] = health.Topic{Events: 1_204_518} })
	s.take(noon.Add(time.Second), f.Status())
	f.set(func(v *health.Status) { v.Lag, v.Ready, v.NotStreaming = nil, false, "gone" })
	s.take(noon.Add(2*time.Second), f.Status())
	got := s.after(noon, noon.UnixMilli())
	want := []sample{{noon.UnixMilli() + 1000, 14_000, 7, 23_068_672, 1, unknown}, {noon.UnixMilli() + 2000, unknown, 0, unknown, 0, unknown}}
	if len(got) != 2 || got[0] != want[0] || got[1] != want[1] {
		t.Errorf("got %v, want %v", got, want)
	}
}

// The endpoint stays until a page that watches has heard how the relay has ended.
func TestLastWords(t *testing.T) {
	t.Parallel()
	f := streamingRelay(time.Now())
	p := newPage(f)
	url, _ := serve(t, p)
	began := time.Now()
	p.Linger()
	timed.AtMost(t, "lingering while nobody watches", time.Since(began), every)
	ask(t, url+"/status?since=0")
	f.set(endedLost)
	began = time.Now()
	if p.Linger(); time.Since(began) < every {
		t.Error("it goes before a page has asked again")
	}
	if got := ask(t, url+"/status?since=0").Summary; got.Title != "The slot is lost." {
		t.Errorf("the last words are %+v", got)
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
