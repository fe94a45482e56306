package registry_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func (r registries) testRestore(t *testing.T) {
	events := []string{`{"paid":1}`, `{"refunded":2}`, `{"refunded":3}`, `{"shipped":4}`}
	s := r.loseRegistry(t, events[:2], events[2])
	s.write(events[3])
	s.registry.Store(&r.first)
	if got := s.consume(2); !slices.Equal(got, []string{`{"paid":3}`}) {
		t.Fatalf("the restore alone was expected to garble the refund, but it reads %q", got)
	}
	s.followRunbook(events)
}

func (r registries) testLossWithoutBackup(t *testing.T) {
	events := []string{`{"total":1}`, `{"total":2.5}`, `{"total":3.5}`, `{"total":4}`} // an int cannot follow a double
	s := r.loseRegistry(t, events[:2], events[2])
	s.write(events[3])
	s.allowAnySchema()
	s.followRunbook(events)
}

// loseRegistry returns a stopped relay that has sent events before the loss, and one after it.
func (r registries) loseRegistry(t *testing.T, before []string, after string) *shop {
	t.Helper()
	s := newShop(t, r.first)
	s.start()
	s.write(before...)
	s.awaitRecords(s.topic, len(before))
	s.relay.Stop(t)
	s.registry.Store(&r.other)
	s.start()
	s.write(after)
	s.awaitRecords(s.topic, len(before)+1)
	s.relay.Stop(t)
	return s
}

// followRunbook continues once the registry is repaired. The consumer must then decode exactly the events that were written.
func (s *shop) followRunbook(events []string) {
	s.t.Helper()
	page, err := os.ReadFile("../../docs/runbook.md")
	if err != nil {
		s.t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "### OutboxRelaySchemaLost")
	section, _, _ = strings.Cut(section, "\n#")
	commands := regexp.MustCompile(`outbox-relay -config outbox.conf (.*)`).FindAllStringSubmatch(section, -1)
	if len(commands) != 2 {
		s.t.Fatalf("want a resend and an audit, got %q", commands)
	}
	end := len(s.read(s.topic)) // where the consumer's group is moved
	s.run(0, append(strings.Fields(commands[0][1]), "-resend.confirm")...)
	s.start()
	s.awaitRecords(s.topic, end+len(events))
	s.run(0, strings.Fields(commands[1][1])...)
	// A relay that streams duplicates the event that was waiting.
	if got := slices.Compact(s.consume(end)); !slices.Equal(got, events) {
		s.t.Errorf("the consumer reads %q, want %q", got, events)
	}
}

// consume decodes the values from an offset on.
func (s *shop) consume(offset int) (values []string) {
	s.t.Helper()
	for _, record := range s.read(s.topic)[offset:] {
		value, err := s.decode(s.t.Context(), record.Value)
		if err != nil {
			s.t.Fatal(err)
		}
		values = append(values, value)
	}
	return values
}
