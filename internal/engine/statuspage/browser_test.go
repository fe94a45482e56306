package statuspage

import (
	"flag"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/test/browser"
)

var images = flag.String("images", "", "write screenshots into this `folder`")

// shot writes a screenshot if the command line asks for it.
func shot(t *testing.T, tab *browser.Tab, name string, look browser.Look, whole bool) {
	t.Helper()
	if *images == "" {
		return
	}
	tab.Set(t, look)
	path := filepath.Join(*images, name+".png")
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	tab.Screenshot(t, path, whole)
}

// seen opens a page, waits until it shows a title, and checks that a person can use it.
func seen(t *testing.T, url, title string) *browser.Tab {
	t.Helper()
	tab := browser.Open(t)
	tab.Set(t, browser.Light)
	tab.Go(t, url)
	tab.Await(t, `document.querySelector("#title").textContent === "`+title+`" && document.querySelector("#lag").textContent !== "–"`)
	for _, look := range []browser.Look{browser.Light, browser.Dark, browser.Mobile} {
		tab.Set(t, look)
		for _, problem := range browser.Audit(t, tab) {
			t.Errorf("%+v: %s", look, problem)
		}
	}
	if c := tab.Complaints(); len(c) > 0 {
		t.Errorf("the browser complains: %q", c)
	}
	return tab
}

// Each state is told in the page's own way, and a person can use the page in all of them.
func TestStatesInABrowser(t *testing.T) {
	for _, test := range []struct {
		image, title string
		look         browser.Look
		state        func(*health.Status)
		bad          func(ago int) bool // seconds ago in which the relay was not ready
		await        string
	}{
		{"status-light", "Streaming.", browser.Light, func(*health.Status) {}, func(ago int) bool { return ago > 520 && ago < 560 },
			`document.querySelectorAll("#topics tr").length == 4 && Number(document.querySelector("#topics td.n").textContent) > 100`},
		{"status-kafka-down", "Kafka is unreachable.", browser.Light, brokersGone, func(ago int) bool { return ago < 72 },
			`document.querySelector("#kafka .bad") !== null && document.querySelector("#log .warn") !== null`},
		{"status-slot-lost", "The slot is lost.", browser.Dark, endedLost, nil,
			`document.querySelector("#detail").textContent.includes("exit code 3") && document.querySelector("#reason").textContent.includes("when_needed")`},
		{"status-stuck-topics", "Events of 2 topics are stuck.", browser.Light, topicsMissing, nil,
			`document.querySelector("#stuck").innerText.replace(/\s+/g, " ").endsWith("outbox.event.Invoice 4 17 s outbox.event.Refund 21 42 s")`},
		{"status-polling", "Catching up.", browser.Light, pollingBacklog, nil,
			`document.querySelector("#retained").textContent === "42,989" &&
				!/slot|WAL/.test([...document.querySelectorAll("header, .tiles, #charts, #slot")].map((e) => e.textContent).join())`},
		{"status-recovery", "Recovering the slot, with high lag.", browser.Dark, both(polledAs(source.RecoveringSlot), late),
			func(ago int) bool { return ago < 120 }, `document.querySelector("#progress").value === 0.67`},
		{"status-snapshot", "Relaying a snapshot.", browser.Light, snapshot, nil, `document.querySelector("#progress").value === 0.3`},
	} {
		t.Run(test.image, func(t *testing.T) {
			now := time.Now()
			f := streamingRelay(now)
			if test.title != "Streaming." {
				f = stillRelay(now, test.state)
			}
			p := newPage(f)
			if test.title != "Streaming." {
				write(t, p.cfg.Log)
			}
			remember(p, now, test.bad)
			url, _ := serve(t, p)
			tab := seen(t, url, test.title)
			tab.Await(t, test.await)
			shot(t, tab, test.image, test.look, false)
			if test.image == "status-light" {
				shot(t, tab, "status-whole", browser.Light, true)
				shot(t, tab, "status-dark", browser.Dark, false)
				shot(t, tab, "status-mobile", browser.Mobile, false)
			}
		})
	}
}

// The page is used with the keyboard alone: first the way past the head, then the parts in their order.
func TestKeyboardInABrowser(t *testing.T) {
	now := time.Now()
	p := newPage(streamingRelay(now))
	remember(p, now, func(ago int) bool { return ago > 200 && ago < 310 })
	url, _ := serve(t, p)
	tab := seen(t, url, "Streaming.")
	tab.Set(t, browser.Light)
	var got []string
	for range 11 {
		tab.Press(t, kb.Tab)
		got = append(got, browser.Eval[string](t, tab, `(() => { const e = document.activeElement; return e.id || e.className || e.tagName + " " + e.textContent.trim().slice(0, 20) })()`))
		if outline := browser.Eval[string](t, tab, `getComputedStyle(document.activeElement).outlineStyle`); outline != "solid" {
			t.Errorf("%s: the focus does not show: outline %s", got[len(got)-1], outline)
		}
	}
	want := []string{"skip", "charts", "SUMMARY As a table", "scroll", "scroll", "SUMMARY Show the options", "A /status", "A /metrics", "A /readyz", "A /availablez", "A /livez"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("order of the tab key: %s", diff)
	}
	browser.Eval[bool](t, tab, `(document.querySelector("#charts").focus(), true)`)
	for range 5 {
		tab.Press(t, kb.PageDown)
	}
	spoken := browser.Eval[string](t, tab, `document.querySelector("#charts").getAttribute("aria-valuetext")`)
	if !strings.Contains(spoken, "lag") || !strings.Contains(spoken, "not ready") || !strings.Contains(spoken, "Retained WAL") {
		t.Errorf("five minutes back it says %q", spoken)
	}
	shot(t, tab, "status-moment", browser.Light, false)
	tab.Press(t, kb.End)
	if got := tab.Text(t, "#moment"); got != "" {
		t.Errorf("at the end it still shows %q", got)
	}
	browser.Eval[bool](t, tab, `(document.querySelectorAll("details").forEach((d) => d.open = true), true)`)
	if n := browser.Eval[int](t, tab, `document.querySelectorAll("#minutes tr").length`); n < 15 || n > 17 {
		t.Errorf("the table has %d minutes", n)
	}
	if n := browser.Eval[int](t, tab, `[...document.querySelectorAll("#options tr")].filter((r) => r.checkVisibility()).length`); n != 4 {
		t.Errorf("%d options are shown", n)
	}
	browser.Eval[bool](t, tab, `(document.querySelector("#defaults").click(), true)`)
	if n := browser.Eval[int](t, tab, `[...document.querySelectorAll("#options tr")].filter((r) => r.checkVisibility()).length`); n != len(someOptions) {
		t.Errorf("%d options are shown with the defaults", n)
	}
	for _, problem := range browser.Audit(t, tab) {
		t.Error(problem)
	}
	tab.Set(t, browser.Look{Width: 320, Height: 640})
	for _, problem := range browser.Audit(t, tab) {
		t.Errorf("320 pixels wide, all open: %s", problem)
	}
}

// Text from the database stays text, and what the policy forbids does not run.
func TestForeignTextInABrowser(t *testing.T) {
	f := streamingRelay(time.Now())
	const evil = `<img src=x onerror="window.evil=1">`
	f.now.Topics, f.step = map[string]health.Topic{evil: {Events: 1}}, nil
	f.now.Recent[0].ID, f.now.Recent[0].Topic = evil, evil
	url, _ := serve(t, newPage(f))
	tab := seen(t, url, "Streaming.")
	if got := tab.Text(t, "#topics td"); got != evil {
		t.Errorf("the topic is shown as %q", got)
	}
	browser.Eval[bool](t, tab, `(document.body.insertAdjacentHTML("beforeend", '<a id="trap" onclick="window.evil=1">x</a>'), document.querySelector("#trap").click(), true)`)
	if browser.Eval[bool](t, tab, `window.evil === 1`) {
		t.Error("foreign text was run")
	}
	if c := tab.Complaints(); len(c) != 1 || !strings.Contains(c[0], "Content Security Policy") {
		t.Errorf("the browser complains: %q", c)
	}
}

func TestDeadLettersGuaranteeAndStandbyInABrowser(t *testing.T) {
	now := time.Now()
	f := streamingRelay(now)
	f.now.ExactlyOnce, f.now.Recent[0].DeadLetter = true, "MESSAGE_TOO_LARGE"
	f.now.Recent[1].DeadLetter, f.now.Recent[1].Topic = "CLUSTER_AUTHORIZATION_FAILED", "outbox.event."+strings.Repeat("x", 200)
	f.now.Recent[2].ID = strings.Repeat("f", 64)
	f.now.DeadLetters = health.DeadLetters{Total: 2, Open: new(int64(2)), LastAt: now, LastReason: "MESSAGE_TOO_LARGE"}
	p := newPage(f)
	p.samples.take(now.Add(-time.Minute), health.Status{Session: health.Session{State: health.PhaseWaitingForSlot}}, 0)
	p.samples.take(now.Add(-59*time.Second), health.Status{Session: health.Session{State: health.PhaseBackingOff}}, 0)
	url, _ := serve(t, p)
	tab := seen(t, url, "Streaming, with 2 open dead letters.")
	for _, width := range []int64{1024, 1280} {
		tab.Set(t, browser.Look{Width: width, Height: 800})
		if hidden := browser.Eval[int](t, tab, `((box) => box.scrollWidth - box.clientWidth)(document.querySelector("#recent").parentElement)`); hidden > 0 {
			t.Errorf("at %d px, %d px of the recent events are out of view", width, hidden)
		}
	}
	if tone := browser.Eval[string](t, tab, `document.body.dataset.tone`); tone != string(Wait) {
		t.Errorf("the headline's tone is %s", tone)
	}
	if facts := tab.Text(t, "#kafka"); !strings.Contains(facts, "2 since startup") || !strings.Contains(facts, "Open dead letters") {
		t.Errorf("the dead letters are not counted in %q", facts)
	}
	for selector, want := range map[string]string{
		"#advice":      "2 events went to the dead-letter topic",
		"#events .bad": "Dead letter (MESSAGE_TOO_LARGE) for outbox.event.Order",
		"#kafka":       "exactly once",
		".legend":      "standby",
	} {
		if got := tab.Text(t, selector); !strings.Contains(got, want) {
			t.Errorf("%s shows %q, want %q", selector, got, want)
		}
	}
	bands := browser.Eval[[]bool](t, tab, `[...document.querySelector(".bands").children].map((band) => band.matches(".standby"))`)
	if diff := cmp.Diff([]bool{true, false}, bands); diff != "" {
		t.Errorf("which bands are standby time: %s", diff)
	}
}

// Behind a password the page and what it asks for both work, and a relay that went away is told of until it is back.
func TestAwayAndBackInABrowser(t *testing.T) {
	var away atomic.Bool
	gate := func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if user, password, _ := r.BasicAuth(); user != "ops" || password != "s3cret" {
				w.Header().Set("WWW-Authenticate", `Basic realm="relay"`)
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			if away.Load() {
				panic(http.ErrAbortHandler) // the connection breaks
			}
			next.ServeHTTP(w, r)
		})
	}
	p := newPage(streamingRelay(time.Now()))
	url, _ := serve(t, p, gate)
	tab := browser.Open(t)
	tab.Go(t, strings.Replace(url, "http://", "http://ops:s3cret@", 1))
	tab.Await(t, `document.querySelector("#title").textContent === "Streaming." && document.querySelector("#lag").textContent !== "–"`)
	away.Store(true)
	tab.Await(t, `document.querySelector("#title").textContent === "The relay is not responding."`)
	if got := tab.Text(t, "#detail"); !strings.Contains(got, "Last known state: Streaming.") {
		t.Errorf("got %q", got)
	}
	for _, problem := range browser.Audit(t, tab) {
		t.Error(problem)
	}
	away.Store(false)
	tab.Await(t, `document.querySelector("#title").textContent === "Streaming." && !("stale" in document.body.dataset)`)
}
