package registry_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outbox-relay/outbox-relay/router/registry"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// revalidating returns a stand that checks its cached ids continuously.
func revalidating(t *testing.T, autoRegister bool) (s *stand, lost *atomic.Int64) {
	t.Helper()
	var config registry.Config
	s, lost = newStand(t, func(c *registry.Config) { config = *c }), new(atomic.Int64)
	config.AutoRegister = autoRegister
	var err error
	s.registry, err = registry.New(nil, &config, zerolog.Nop(), func(result string) {
		if result == "lost" {
			lost.Add(1)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	s.registry.SetIntervals(5*time.Millisecond, time.Minute)
	s.register(t, "a-value", `"string"`)
	s.take(t, message("a", "x"))
	_, stop := s.registry.Source(t.Context(), &list{}, func() {})
	t.Cleanup(stop)
	return s, lost
}

func awaitCount(t *testing.T, what string, counter *atomic.Int64, want int64) {
	t.Helper()
	wait.Until(t, time.Minute, what, func(context.Context) error {
		if counter.Load() < want {
			return errors.New("not yet")
		}
		return nil
	})
}

func TestLostSchemaIsRegisteredAgain(t *testing.T) {
	s, lost := revalidating(t, true)
	s.fake.Reset()
	reused := s.register(t, "other-value", `"int"`)
	awaitCount(t, "the loss is detected", lost, 1)
	m := s.take(t, message("a", "y"))[0]
	if found, ok := s.fake.GetSchema("a-value", 1); !ok || found.ID != id(m) || id(m) == reused {
		t.Errorf("the record has id %d, the registry has %+v", id(m), found)
	}
}

func TestLostSchemaIsAnOutageWithoutAutoRegistration(t *testing.T) {
	s, lost := revalidating(t, false)
	s.fake.Reset()
	awaitCount(t, "the loss is detected", lost, 1)
	const restored = 77
	s.fake.Intercept(func(http.ResponseWriter, *http.Request) bool {
		if !s.registry.Status().Failing.IsZero() && !s.fake.SubjectExists("a-value") {
			s.fake.SeedSchema("a-value", 1, restored, sr.Schema{Schema: `"string"`})
		}
		return false
	})
	if m := s.take(t, message("a", "y"))[0]; m.Refused != nil || id(m) != restored {
		t.Errorf("value %x, rejection %+v", m.Value, m.Refused)
	}
}

func TestCachedIDsSurviveAnOutage(t *testing.T) {
	s, lost := revalidating(t, true)
	awaitCount(t, "checks of a healthy registry", &s.asked, s.asked.Load()+3)
	s.fake.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		http.NotFound(w, r)
		return true
	})
	awaitCount(t, "checks during the outage", &s.asked, s.asked.Load()+3)
	if m := s.take(t, message("a", "y"))[0]; m.Refused != nil || lost.Load() != 0 {
		t.Errorf("rejection %+v, %d ids reported lost", m.Refused, lost.Load())
	}
}

func TestLatestVersionIsRefetchedBeforeRejectingAValue(t *testing.T) {
	s := newStand(t, useLatest)
	s.registry.SetIntervals(time.Minute, 0)
	s.register(t, "a-value", `"int"`)
	if m := s.take(t, avroMessage(t, `"double"`, "1.5"))[0]; m.Refused == nil {
		t.Fatal("1.5 was written as an int")
	}
	want := s.register(t, "a-value", `"float"`)
	if m := s.take(t, avroMessage(t, `"double"`, "1.5"))[0]; m.Refused != nil || id(m) != want {
		t.Errorf("value %x, rejection %+v", m.Value, m.Refused)
	}
}
