package browser_test

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/browser"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/freeport"
	"github.com/outbox-relay/outbox-relay/test/harness/timed"
)

// One page stays open while four processes serve its address.
func TestPageFollowsAStopARestartAKillAndATakeover(t *testing.T) {
	tab := browser.Open(t)
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	ports, err := freeport.Pick(1)
	if err != nil {
		t.Fatal(err)
	}
	address := fmt.Sprintf("-web.listen-address=127.0.0.1:%d", ports[0])
	deliver := func(events int) {
		insert(d, d.AggregateType("public"), events)
		tab.Await(t, fmt.Sprintf(`document.querySelector("#topics td:last-child").textContent === "%d"`, events))
	}
	awaitOption := func(value string) {
		tab.Await(t, fmt.Sprintf(`document.querySelector("#options").textContent.includes("ready.max-age%s")`, value))
	}

	relay := d.Relay(address, "-ready.max-age=51s")
	relay.AwaitSlot(t)
	watch(t, tab, relay)
	browser.Eval[bool](t, tab, `window.neverReloaded = true`)
	awaitState(t, tab, "Streaming.")
	deliver(20)

	// The port is free once the relay has logged its end, although a page is open.
	relay.Send(t, syscall.SIGTERM)
	relay.Await(t, 0, "stopped, everything relayed is confirmed")
	stoppedAt := time.Now()
	relay.MustEnd(t, 0)
	timed.AtMost(t, "exiting while a page is open", time.Since(stoppedAt), time.Second)
	awaitState(t, tab, "The relay is not responding.")
	tab.AwaitText(t, "#stale-note", "The figures below are from")

	relay = d.Relay(address, "-ready.max-age=52s")
	awaitState(t, tab, "Streaming.")
	awaitOption("52s")
	deliver(3)
	tab.Await(t, `parseFloat(document.querySelector("#topics td.n").textContent) > 0`) // not negative, as after 20 events

	relay.Kill(t)
	awaitState(t, tab, "The relay is not responding.")
	tab.AwaitText(t, "#detail", "Last known state: Streaming.")

	leader := d.Relay().Streaming(t)
	standby := d.Relay(address, "-ready.max-age=53s").Listening(t)
	tab.AwaitText(t, "#detail", "This relay can take over.")
	awaitState(t, tab, "Standing by.")
	awaitOption("53s")

	leader.Stop(t)
	awaitState(t, tab, "Streaming.")
	standby.AwaitReady(t)
	insert(d, d.AggregateType("public"), 1)
	tab.AwaitText(t, "#topics", d.Topic("public"))
	if !browser.Eval[bool](t, tab, `window.neverReloaded === true && !document.querySelector("#stale-note").checkVisibility()`) {
		t.Error("the page was reloaded, or is still marked as old")
	}
}
