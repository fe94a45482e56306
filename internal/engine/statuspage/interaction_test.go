package statuspage

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/test/browser"
)

func open(t *testing.T, url string, look browser.Look) *browser.Tab {
	t.Helper()
	tab := browser.Open(t)
	tab.Set(t, look)
	tab.Go(t, url)
	tab.Await(t, `document.querySelector("#lag").textContent !== "–"`)
	return tab
}

// selectText selects the text of an element, and returns it.
func selectText(t *testing.T, tab *browser.Tab, selector string) string {
	t.Helper()
	return browser.Eval[string](t, tab, fmt.Sprintf(`(getSelection().selectAllChildren(document.querySelector(%q)), String(getSelection()))`, selector))
}

func TestSelectionSurvivesUpdatesInABrowser(t *testing.T) {
	f := stillRelay(time.Now(), brokersGone)
	p := newPage(f)
	write(t, p.cfg.Log)
	url, _ := serve(t, p)
	tab := open(t, url, browser.Light)
	for i, selector := range []string{"#events .id", "#log .more", "#reason"} {
		selected := selectText(t, tab, selector)
		write(t, p.cfg.Log)
		f.set(func(v *health.Status) {
			v.Recent, v.Kafka.LastError, v.Unacked.Events = v.Recent[1:], fmt.Sprint("error ", i), 100+i
		})
		tab.AwaitText(t, "#unacked", fmt.Sprint(100+i))
		if got := browser.Eval[string](t, tab, `String(getSelection())`); got != selected || got == "" {
			t.Errorf("%s: the selection changed from %q to %q", selector, selected, got)
		}
		if !browser.Eval[bool](t, tab, `document.querySelector("#held-note").checkVisibility()`) {
			t.Errorf("%s: the old text is not marked", selector)
		}
	}

	// The selected error must not stay under the title of another state.
	f.set(func(v *health.Status) { *v = stillRelay(v.At).now })
	tab.AwaitText(t, "#title", "Streaming.")
	if browser.Eval[bool](t, tab, `document.querySelector("#reason").checkVisibility()`) {
		t.Errorf("a healthy relay shows the error %q", tab.Text(t, "#reason"))
	}
	tab.Await(t, `!document.querySelector("#held-note").checkVisibility()`)
}

func TestChoosingAMomentInABrowser(t *testing.T) {
	now := time.Now()
	p := newPage(streamingRelay(now))
	for ago := 120; ago > 0; ago-- {
		p.samples.add(sample{now.Add(-time.Duration(ago) * time.Second).UnixMilli(), 1000, 1, 1, 1})
	}
	url, _ := serve(t, p)
	tab := open(t, url, browser.Mobile)

	tab.Press(t, kb.Tab)
	const skipLinkIsAboveHeader = `document.activeElement.getBoundingClientRect().bottom <= document.querySelector("header").getBoundingClientRect().top`
	if !browser.Eval[bool](t, tab, skipLinkIsAboveHeader) {
		t.Error("the skip link covers the header")
	}

	point := browser.Eval[[]float64](t, tab, `((box) => [box.right - box.width / 15, box.top + 20])(document.querySelector(".chart svg").getBoundingClientRect())`)
	tab.Tap(t, point[0], point[1])
	tab.Await(t, `Math.abs(document.querySelector("#charts").ariaValueNow - -60) < 10`)

	first := now.Add(-120 * time.Second).UTC()
	browser.Eval[bool](t, tab, `(document.querySelector("#charts").focus(), true)`)
	tab.Press(t, kb.Home)
	tab.AwaitText(t, "#moment", first.Format(time.TimeOnly))
	tab.Press(t, kb.ArrowRight)
	tab.AwaitText(t, "#moment", first.Add(5*time.Second).Format(time.TimeOnly))
}

func TestBackgroundTabInABrowser(t *testing.T) {
	var away atomic.Bool
	url, _ := serve(t, newPage(streamingRelay(time.Now())), func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if away.Load() {
				http.Error(w, "a proxy cannot reach the relay", http.StatusBadGateway)
				return
			}
			next.ServeHTTP(w, r)
		})
	})
	tab := open(t, url, browser.Light)
	const icon = `document.querySelector("link[rel=icon]").href`
	green := browser.Eval[string](t, tab, icon)

	thaw := tab.Freeze(t)
	if title := tab.Text(t, "#title"); title != "This page is out of date." || browser.Eval[string](t, tab, icon) == green {
		t.Errorf("a frozen tab shows %q, or keeps its icon", title)
	}
	away.Store(true)
	// An hour passes for the page, as when the computer is suspended.
	browser.Eval[bool](t, tab, `((now) => (Date.now = () => now() + 3600e3, true))(Date.now)`)
	thaw()
	if !browser.Eval[bool](t, tab, `document.hidden`) {
		t.Fatal("the tab is not in the background")
	}
	tab.Await(t, `document.title.startsWith("The relay is not responding.") && `+icon+`.includes("d64533")`)
	tab.AwaitText(t, "#detail", "No status for 1 h 0 min.")
	tab.AwaitText(t, "#stale-note", "1 h 0 min ago")
	tab.AwaitText(t, "#reason", "502")

	away.Store(false)
	tab.Await(t, `document.title.startsWith("Streaming.")`)
	if browser.Eval[string](t, tab, icon) == green {
		t.Error("a background tab has a green icon, which it would keep if it were frozen")
	}
}

// With -images, this test also writes a screenshot of each state.
func TestEveryStateIsUsableInABrowser(t *testing.T) {
	tab := browser.Open(t)
	for _, state := range states {
		name := "states/" + strings.ReplaceAll(state.name, " ", "-")
		now := time.Now()
		p := newPage(stillRelay(now, state.change))
		remember(p, now, nil)
		url, stop := serve(t, p)
		tab.Go(t, url)
		tab.AwaitText(t, "#title", state.title)
		for suffix, look := range map[string]browser.Look{"-desktop": browser.Light, "-phone": browser.Mobile} {
			tab.Set(t, look)
			for _, problem := range browser.Audit(t, tab) {
				t.Errorf("%s%s: %s", state.name, suffix, problem)
			}
			shot(t, tab, name+suffix, look, false)
		}
		stop()
	}
	if c := tab.Complaints(); len(c) > 0 {
		t.Errorf("the browser complains: %q", c)
	}
}
