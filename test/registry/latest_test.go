package registry_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// testLatestVersion writes an expanded, nullable jsonb column with a hand-written schema.
func (s *stand) testLatestVersion(t *testing.T) {
	const invoice = `{"type":"record","name":"Invoice","namespace":"com.example","fields":[
		{"name":"total","type":"double"},
		{"name":"id","type":"string"},
		{"name":"currency","type":"string","default":"EUR"}]}`
	if _, err := s.schemas.RegisterSchema(t.Context(), "invoice-value", sr.Schema{Schema: invoice}, -1, -1); err != nil {
		t.Fatal(err)
	}
	// The relay recognizes a lost schema by an error code of this form.
	_, err := s.schemas.SchemaByID(t.Context(), 999_999)
	if response, ok := errors.AsType[*sr.ResponseError](err); !ok || response.ErrorCode/100 != 404 {
		t.Errorf("unknown schema id: got %#v, want error code 404xx", err)
	}

	address := "http://" + s.link.Addr()
	relay := proctest.Launch(t, procs.Config{Args: []string{
		"-database.url", s.db.DSN, "-slot.name", "registry", "-publication.name", "registry",
		"-bootstrap.servers", strings.Join(s.brokers, ","), "-topic.creation.enable",
		"-route.topic.replacement", "${routedByValue}", "-table.expand.json.payload",
		"-errors.tolerance", "all", "-errors.deadletterqueue.topic.name", "rejected",
		"-value.converter", "avro", "-value.converter.schema.registry.url", address + "/apis/wrong," + address + confluent,
		"-value.converter.auto.register.schemas=false", "-value.converter.use.latest.version",
	}}).Listening(t)
	s.insert(t, "invoice", "a", `{"id": "no total"}`)
	s.insert(t, "unregistered", "b", `{"id": "no subject"}`)
	s.insert(t, "invoice", "c", `{"id": "i1", "total": 12.5}`)
	s.arrives(t, "invoice", `c {"total":12.5,"id":"i1","currency":"EUR"}`)
	s.arrives(t, "rejected", `a {"id":"no total"}`, `b {"id":"no subject"}`)
	relay.Stop(t)
}
