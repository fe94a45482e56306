package docs_test

import (
	"cmp"
	"maps"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// row finds what the guide says of the record.
var shownPart = regexp.MustCompile(`(?m)^  (?:(key|value) +|header +(\w+): )(.+)$`)

// TestGettingStarted follows docs/getting-started.md to its end.
func TestGettingStarted(t *testing.T) {
	const path, topic = "docs/getting-started.md", "outbox.event.order"
	g := follow(t, path, topic)
	g.next(t) // configuration
	g.next(t) // setup
	g.next(t) // relay
	g.next(t) // pruner
	if _, err := g.pruner.WaitLog(wait.Context(t, stepTime), 0, procs.Regexp(regexp.MustCompile("pruning table"))); err != nil {
		t.Fatal(err)
	}
	g.next(t) // event
	g.arrived(t, 1)

	shown, said := strings.TrimSpace(g.next(t)), map[string]string{}
	if example := read(t, path).in("text"); strings.TrimSpace(example[len(example)-1].text) != shown {
		t.Errorf("the guide does not have the output of -show:\n%s", shown)
	}
	for _, m := range shownPart.FindAllStringSubmatch(shown, -1) {
		said[cmp.Or(m[1], "header `"+m[2]+"`")] = m[3]
	}
	if got := firstRecord(t, g.brokers, topic); !maps.Equal(got, said) {
		t.Errorf("the record is %q; the guide says %q", got, said)
	}
	g.stop(t)
	if code, err := g.pruner.Stop(wait.Context(t, stepTime)); err != nil || code != 0 {
		t.Fatalf("the pruner exited with %d (%v)", code, err)
	}
	g.dropSlot(t)
	if len(g.blocks) > 0 {
		t.Errorf("%d blocks are left", len(g.blocks))
	}
}

// firstRecord returns the parts of a topic's first record, each under its name.
func firstRecord(t *testing.T, brokers, topic string) map[string]string {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers), kgo.ConsumeTopics(topic))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	fetches := client.PollFetches(wait.Context(t, stepTime))
	if fetches.NumRecords() == 0 {
		t.Fatalf("no record: %v", fetches.Err())
	}
	record := fetches.Records()[0]
	parts := map[string]string{"key": string(record.Key), "value": string(record.Value)}
	for _, header := range record.Headers {
		parts["header `"+header.Key+"`"] = string(header.Value)
	}
	return parts
}
