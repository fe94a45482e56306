package statuspage

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/test/browser"
)

// The audit fails for a figure that is clipped or broken, and for a column that is out of view.
func TestNoFigureIsClippedInABrowser(t *testing.T) {
	now, long := time.Now(), "outbox.event."+strings.Repeat("CustomerLoyaltyProgram", 5)
	f := stillRelay(now, topicsMissing, func(v *health.Status) {
		v.Topics["outbox.event.Order"] = health.Topic{Events: 987_654_321, Waiting: 123_456_789, LastAck: v.At}
		v.Topics[long] = health.Topic{Events: 123_456_789, Waiting: 123_456_789, Oldest: ago(v, 100_000)}
		v.Unacked.Events, v.Kafka.Queued, v.Recent[0].Topic = 246_913_578, 246_913_578, long
	})
	p := newPage(f)
	for seconds := 200; seconds > 0; seconds-- {
		p.samples.add(sample{now.Add(-time.Duration(seconds) * time.Second).UnixMilli(), 3_599_000_000, 9_876_543, 987 << 30, 0})
	}
	url, _ := serve(t, p)
	tab := open(t, url, browser.Mobile)
	browser.Eval[bool](t, tab, `(document.querySelectorAll("details").forEach((d) => d.open = true), true)`)
	tab.AwaitText(t, "#topics", "987,654,321")
	for name, look := range map[string]browser.Look{"phone": browser.Mobile, "tablet": {Width: 600, Height: 900}, "laptop": {Width: 1000, Height: 700}, "desktop": browser.Light} {
		tab.Set(t, look)
		for _, problem := range browser.Audit(t, tab) {
			t.Errorf("%s: %s", name, problem)
		}
		shot(t, tab, "states/large-figures-"+name, look, true)
	}
}

func TestKeyboardReleasesASelectionInABrowser(t *testing.T) {
	f := stillRelay(time.Now())
	url, _ := serve(t, newPage(f))
	tab := open(t, url, browser.Light)
	setUnacked := func(events int) { f.set(func(v *health.Status) { v.Unacked.Events = events }) }

	selectText(t, tab, "body")
	setUnacked(41)
	tab.AwaitText(t, "#unacked", "41")
	for i, key := range []string{kb.Escape, kb.Tab} {
		selectText(t, tab, "#unacked")
		setUnacked(50 + i)
		tab.Await(t, `document.querySelector("#unacked").hasAttribute("data-held")`)
		tab.Press(t, key)
		tab.AwaitText(t, "#unacked", number(50+i))
	}
}

func TestFailureOfThePagesOwnRequestInABrowser(t *testing.T) {
	var respond atomic.Pointer[http.HandlerFunc]
	f := stillRelay(time.Now())
	url, _ := serve(t, newPage(f), func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if instead := respond.Load(); instead != nil {
				(*instead)(w, r)
				return
			}
			next.ServeHTTP(w, r)
		})
	})
	tab := open(t, url, browser.Light)
	expect := func(name, title, detail string, instead http.HandlerFunc) {
		t.Helper()
		respond.Store(&instead)
		tab.AwaitText(t, "#title", title)
		tab.AwaitText(t, "#detail", detail)
		tab.AwaitText(t, "#stale-note", "The figures below are from")
		shot(t, tab, "states/"+name+"-phone", browser.Mobile, false)
		shot(t, tab, "states/"+name+"-desktop", browser.Light, false)
	}
	expect("not-found", "This page cannot read the status.", "Last known state: Streaming.", http.NotFound)
	expect("new-password", "This page is not authorized.", "Last known state: Streaming.", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("WWW-Authenticate", `Basic realm="relay"`)
		w.WriteHeader(http.StatusUnauthorized)
	})
	expect("login-form", "This page cannot read the status.", "No status for", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("<form>")) })

	// Another process may have started and failed since these last words.
	f.set(exited(0))
	respond.Store(nil)
	tab.AwaitText(t, "#title", "Stopped.")
	expect("after-a-stop", "The relay is not responding.", "Last known state: Stopped.", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
}

func TestPrefixWithoutItsLastSlashInABrowser(t *testing.T) {
	url, _ := serve(t, newPage(streamingRelay(time.Now())), func(next http.Handler) http.Handler {
		return http.StripPrefix("/shop/relay", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.URL.Path = "/" + strings.TrimPrefix(r.URL.Path, "/")
			next.ServeHTTP(w, r)
		}))
	})
	tab := open(t, url+"/shop/relay", browser.Light)
	if link := browser.Eval[string](t, tab, `document.querySelector("footer a").href`); link != url+"/shop/relay/status" {
		t.Errorf("the first link is %s", link)
	}
}

// The first response takes longer than the page waits for a relay that sends nothing.
func TestSlowLinkInABrowser(t *testing.T) {
	url, _ := serve(t, newPage(streamingRelay(time.Now())), func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.FormValue("since") != "0" {
				next.ServeHTTP(w, r)
				return
			}
			response := httptest.NewRecorder()
			next.ServeHTTP(response, r)
			const parts = 12
			link := time.NewTicker(time.Second / 2)
			defer link.Stop()
			for size := response.Body.Len()/parts + 1; response.Body.Len() > 0; <-link.C {
				_, _ = w.Write(response.Body.Next(size))
				_ = http.NewResponseController(w).Flush()
			}
		})
	})
	if title := open(t, url, browser.Light).Text(t, "#title"); title != "Streaming." {
		t.Errorf("the title is %q", title)
	}
}
