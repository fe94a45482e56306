package browser_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/browser"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

var images = flag.String("images", "", "write a screenshot of each state into this `folder`")

// watch opens a relay's page.
func watch(t *testing.T, tab *browser.Tab, relay *proctest.Relay) {
	t.Helper()
	tab.Set(t, browser.Light)
	tab.Go(t, "http://"+relay.Listening(t).Addr)
}

// awaitState waits for a headline, and requires that the page can be used on a desktop and a phone.
func awaitState(t *testing.T, tab *browser.Tab, title string) {
	t.Helper()
	tab.Await(t, fmt.Sprintf(`document.querySelector("h1").textContent === %q`, title))
	for _, look := range []browser.Look{browser.Mobile, browser.Light} {
		tab.Set(t, look)
		audit(t, tab, title)
		screenshot(t, tab, fmt.Sprintf("%s %s %d", t.Name(), title, look.Width))
	}
}

func screenshot(t *testing.T, tab *browser.Tab, name string) {
	t.Helper()
	if *images == "" {
		return
	}
	if err := os.MkdirAll(*images, 0o755); err != nil {
		t.Fatal(err)
	}
	tab.Screenshot(t, filepath.Join(*images, strings.NewReplacer(" ", "-", "/", "-", ".", "", ",", "").Replace(name)+".png"), true)
}

// insert writes events of an aggregate type.
func insert(d *deployment.Deployment, aggregateType string, events int) {
	d.Exec(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		SELECT gen_random_uuid(), $1, 'k', 'Placed', '{}' FROM generate_series(1, $2::int)`, aggregateType, events)
}

// requireProbe requires that a probe has the same reason as the headline.
func requireProbe(t *testing.T, tab *browser.Tab, relay *proctest.Relay, path, reason string) {
	t.Helper()
	tab.AwaitText(t, "#reason", reason)
	if response := relay.Get(t, path); !strings.Contains(response, reason) {
		t.Errorf("the page says %q, but %s says %q", reason, path, response)
	}
}
