package registry_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/router/registry"
	"github.com/outbox-relay/outbox-relay/schema"
)

const (
	validName  = "public.outbox.order.Value"
	dottedName = "." + validName
	dottedID   = 77
)

func envelopeSchema(name string) *schema.Registered {
	return bind(&schema.Schema{Type: schema.TypeStruct, Name: name}).Registered()
}

// envelopeMessage is an event of a relay without topic.prefix.
func envelopeMessage() *kafka.Message {
	return &kafka.Message{Record: router.Record{Topic: "a", Value: make([]byte, schema.FrameSize), ValueSchema: envelopeSchema(dottedName)}}
}

// failSchema fails the first request that has a schema of this name.
func (s *stand) failSchema(name string, status, code int) {
	var failed atomic.Bool
	s.fake.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		body, err := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if err != nil || !strings.Contains(string(body), `"`+name) || failed.Swap(true) {
			return false
		}
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"error_code":%d,"message":"injected"}`, code)
		return true
	})
}

func TestNewSubjectGetsAValidNamespace(t *testing.T) {
	for strategy, subject := range map[string]string{
		"TopicNameStrategy":       "a-value",
		"RecordNameStrategy":      validName,
		"TopicRecordNameStrategy": "a-" + validName,
	} {
		t.Run(strategy, func(t *testing.T) {
			s := newStand(t, func(c *registry.Config) { c.Strategy = strategy })
			s.failSchema(validName, http.StatusInternalServerError, 50001) // An outage must not lead to the dotted name.
			sent := s.take(t, envelopeMessage())[0]
			if got, _ := s.fake.GetSchema(subject, 1); got.ID != id(sent) || got.Schema.Schema != envelopeSchema(validName).Text {
				t.Errorf("the record has id %d, and the subject has %+v", id(sent), got)
			}
		})
	}
}

func TestDottedNamespaceStaysWhereTheRegistryNeedsIt(t *testing.T) {
	for name, test := range map[string]struct {
		strategy, subject string
		manual            bool
		failing           string // the name of the schema whose request fails
		status, code      int
	}{
		"incompatible name":      {strategy: "TopicNameStrategy", subject: "a-value", failing: validName, status: http.StatusConflict, code: 409},
		"read-only registry":     {strategy: "TopicNameStrategy", subject: "a-value", failing: validName, status: http.StatusUnprocessableEntity, code: 42205},
		"no registration":        {strategy: "TopicNameStrategy", subject: "a-value", manual: true},
		"outage of the fallback": {strategy: "TopicNameStrategy", subject: "a-value", manual: true, failing: dottedName, status: http.StatusInternalServerError, code: 50001},
		"record name":            {strategy: "RecordNameStrategy", subject: dottedName},
		"topic and record name":  {strategy: "TopicRecordNameStrategy", subject: "a-" + dottedName, manual: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStand(t, func(c *registry.Config) { c.Strategy, c.AutoRegister = test.strategy, !test.manual })
			s.fake.SeedSchema(test.subject, 1, dottedID, sr.Schema{Schema: envelopeSchema(dottedName).Text})
			if test.failing != "" {
				s.failSchema(test.failing, test.status, test.code)
			}
			if sent := s.take(t, envelopeMessage())[0]; sent.Refused != nil || id(sent) != dottedID {
				t.Errorf("got value %x and refusal %+v, want id %d", sent.Value, sent.Refused, dottedID)
			}
		})
	}
}

func TestDottedSubjectIsLeftOnlyForItsName(t *testing.T) {
	for status, wantRefusal := range map[int]bool{http.StatusConflict: true, http.StatusUnprocessableEntity: false} {
		s := newStand(t, func(c *registry.Config) { c.Strategy = "RecordNameStrategy" })
		s.fake.SeedSchema(dottedName, 1, dottedID, sr.Schema{Schema: envelopeSchema(dottedName).Text})
		s.failSchema(dottedName, status, status)
		if sent := s.take(t, envelopeMessage())[0]; (sent.Refused != nil) != wantRefusal {
			t.Errorf("status %d: got refusal %+v, want one: %t", status, sent.Refused, wantRefusal)
		}
	}
}

func TestLatestUnionIsMatchedUnderEitherNamespace(t *testing.T) {
	const secondBranch = 2 // in zigzag encoding
	for _, name := range []string{validName, dottedName} {
		s := newStand(t, func(c *registry.Config) { c.AutoRegister, c.UseLatest = false, true })
		union := "[" + envelopeSchema("public.outbox.customer.Value").Text + "," + envelopeSchema(name).Text + "]"
		s.fake.SeedSchema("a-value", 1, dottedID, sr.Schema{Schema: union})
		if sent := s.take(t, envelopeMessage())[0]; sent.Refused != nil || sent.Value[schema.FrameSize] != secondBranch {
			t.Errorf("%s: got value %x and refusal %+v", name, sent.Value, sent.Refused)
		}
	}
}
