package registry_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/need"
)

const (
	envelope    = "table.fields.additional.placement=type:envelope:eventType\ntopic.prefix=shop"
	avroKeys    = "key.converter=avro\nkey.converter.schema.registry.url=REGISTRY"
	ownSchemas  = "value.converter.auto.register.schemas=false\nvalue.converter.use.latest.version=true"
	numberField = `{"name":"n","type":"long"}`
)

// registries are two real ones. A deployment that moves from the first to the other has lost its schemas.
type registries struct{ first, other string }

func TestChangesOfTheRegistry(t *testing.T) {
	need.FullSuite(t, "a schema registry")
	r := registries{first: startRegistry(t), other: startRegistry(t)}
	t.Run("restored from a backup", r.testRestore) // first, while both registries issue the same ids
	t.Run("lost without a backup", r.testLossWithoutBackup)
	t.Run("audit after a new version", r.testAuditAfterNewVersion)
	t.Run("audit of rejected schemas", r.testAuditOfRejectedSchemas)
	t.Run("audit of envelopes", r.testAuditOfEnvelopes)
	t.Run("advice for a missing subject", r.testAdviceForMissingSubject)
}

func (r registries) testAuditAfterNewVersion(t *testing.T) {
	const fields = numberField + `,{"name":"text","type":"string","default":""}`
	s := newShop(t, r.first, ownSchemas, "max.request.size=4096")
	s.register(fields)
	s.start()
	s.write(`{"n": 1}`, `{"n": 2, "text": "`+strings.Repeat("x", 5000)+`"}`, `{"n": "three"}`)
	s.awaitRecords("dead", 2)
	s.audit(0, counts{Matching: 1, DeadLettered: 2})

	s.relay.Stop(t)
	s.register(fields + `,{"name":"note","type":["null","string"],"default":null}`)
	s.start()
	s.write(`{"n": 4}`)
	s.awaitRecords(s.topic, 2)
	s.audit(5, counts{Matching: 1, Undecidable: 2, DeadLettered: 1})

	s.db.Exec(t, `UPDATE outbox SET payload = '{"n": 5}' WHERE payload->>'n' = '4'; UPDATE outbox SET aggregateid = 'other' WHERE payload->>'n' = '1'`)
	s.audit(3, counts{Different: 2, Undecidable: 1, DeadLettered: 1})
}

func (r registries) testAuditOfRejectedSchemas(t *testing.T) {
	for name, options := range map[string]string{"Avro keys": avroKeys, "envelope": envelope} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t, r.first, options)
			s.start()
			s.write(`{"n": 1}`, `{"n": "two"}`)
			s.awaitRecords("dead", 1)
			if value := s.read("dead")[0].Value; !json.Valid(value) {
				t.Errorf("the dead letter is not JSON: %q", value)
			}
			s.audit(0, counts{Matching: 1, DeadLettered: 1})

			s.relay.Stop(t)
			s.allowAnySchema()
			s.start()
			s.write(`{"n": "three"}`) // registers the dead letter's schema
			s.awaitRecords(s.topic, 2)
			s.audit(0, counts{Matching: 2, DeadLettered: 1})
			s.run(0, "-resend", "dead-letters", "-resend.confirm")
			s.audit(0, counts{Matching: 3})
		})
	}
}

func (r registries) testAuditOfEnvelopes(t *testing.T) {
	s := newShop(t, r.first, envelope)
	for _, suffix := range []string{"_a", "_b"} { // Each run names its envelopes after its first aggregate type.
		s.topic = topicPrefix + s.db.Name + suffix
		s.start()
		s.write(`{"n": 1, "customer": {"name": "Ann"}}`)
		s.awaitRecords(s.topic, 1)
		s.relay.Stop(t)
	}
	s.audit(0, counts{Matching: 2})

	// The encoding stays the same, so this is a record whose id names another schema.
	s.db.Exec(t, `UPDATE outbox SET payload = '{"m": 1, "customer": {"name": "Ann"}}' WHERE aggregatetype = $1`, s.db.Name+"_b")
	s.audit(3, counts{Matching: 1, Different: 1})
	s.registry.Store(&r.other)
	s.audit(3, counts{Different: 2})
}

func (r registries) testAdviceForMissingSubject(t *testing.T) {
	s := newShop(t, r.first, ownSchemas)
	s.start()
	s.write(`{"n": 1}`)
	s.awaitRecords("dead", 1)
	s.relay.Stop(t)
	if log := s.relay.Stderr(); !strings.Contains(log, "register a schema") || strings.Contains(log, "auto.register.schemas=true") {
		t.Errorf("want only the advice to register a schema:\n%s", log)
	}
	s.register(numberField)
	if report := s.run(0, "-check"); !strings.Contains(report, s.topic+"-value") || strings.Contains(report, "accepts the schema") {
		t.Errorf("-check cannot know whether the subject accepts the payloads:\n%s", report)
	}
	s.start()
	s.run(0, "-resend", "dead-letters", "-resend.confirm")
	s.arrives(t, s.topic, `k {"n":1}`)
}
