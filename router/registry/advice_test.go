package registry_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/router/registry"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestAdviceForARejectedSchemaProtectsConsumers(t *testing.T) {
	s := newStand(t, nil)
	s.fake.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
		w.WriteHeader(http.StatusConflict)
		fmt.Fprint(w, `{"error_code":409,"message":"incompatible"}`)
		return true
	})
	refused := s.take(t, message("a", "x"))[0].Refused
	if refused == nil || !strings.Contains(refused.Detail, "(PUT /config/a-value) only if every consumer can read both schemas") {
		t.Errorf("want a condition for relaxing the compatibility level, got %+v", refused)
	}
}

func TestAdviceForAReadOnlyRegistry(t *testing.T) {
	check := func(s *stand) error {
		s.fake.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path != "/mode" {
				return false
			}
			fmt.Fprint(w, `{"mode":"READONLY"}`)
			return true
		})
		return s.registry.Check(t.Context(), func(string) bool { return true }, nil)[0].Err
	}
	const advice = "if it already has the schema of every event, set auto.register.schemas=false"
	if err := check(newStand(t, nil)); err == nil || !strings.Contains(err.Error(), advice) {
		t.Fatalf("want the advice %q, got %v", advice, err)
	}

	s := newStand(t, func(c *registry.Config) { c.AutoRegister = false })
	s.register(t, "known-value", `"string"`)
	if err := check(s); err != nil {
		t.Fatalf("after following the advice: %v", err)
	}
	got := s.take(t, message("known", "x"), message("unknown", "x"))
	if got[0].Refused != nil || got[1].Refused == nil {
		t.Errorf("want only the event without a schema to be rejected, got %+v and %+v", got[0].Refused, got[1].Refused)
	}
}

func TestAdviceForALostSchemaStopsTheRelaysBeforeARestore(t *testing.T) {
	var config registry.Config
	s := newStand(t, func(c *registry.Config) { config = *c })
	lines := make(logLines, 1)
	var err error
	if s.registry, err = registry.New(nil, &config, zerolog.New(lines).Level(zerolog.ErrorLevel), func(string) {}); err != nil {
		t.Fatal(err)
	}
	s.registry.SetIntervals(5*time.Millisecond, time.Minute)
	s.take(t, message("a", "x"))
	s.fake.Reset()
	_, stop := s.registry.Source(t.Context(), &list{}, func() {})
	defer stop()
	select {
	case line := <-lines:
		if !strings.Contains(line, "all relays before you restore it") || !strings.Contains(line, "docs/runbook.md#outboxrelayschemalost") {
			t.Errorf("want the precaution and a link to the procedure, got %s", line)
		}
	case <-wait.Context(t, time.Minute).Done():
		t.Fatal("the loss was not logged")
	}
}

// logLines receives log lines, and drops those for which it has no room.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	select {
	case l <- string(line):
	default:
	}
	return len(line), nil
}

func TestAdviceForAnInvalidOrMissingSchema(t *testing.T) {
	for _, c := range []struct {
		code int
		key  bool
		want string
	}{
		{42201, false, "value.converter.scrub.invalid.names"},
		{42201, true, "key.converter.scrub.invalid.names"},
		{40401, false, "permission"},
	} {
		var config registry.Config
		s := newStand(t, func(c *registry.Config) { config = *c })
		config.AutoRegister = false
		var err error
		if s.registry, err = registry.New(&config, &config, zerolog.Nop(), func(string) {}); err != nil {
			t.Fatal(err)
		}
		s.fake.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
			w.WriteHeader(c.code / 100)
			fmt.Fprintf(w, `{"error_code":%d,"message":"no"}`, c.code)
			return true
		})
		m := message("a", "x")
		if c.key {
			m.Key, m.KeySchema = m.Value, m.ValueSchema
		}
		if refused := s.take(t, m)[0].Refused; refused == nil || !strings.Contains(refused.Detail, c.want) {
			t.Errorf("error code %d: want advice with %q, got %+v", c.code, c.want, refused)
		}
	}
}
