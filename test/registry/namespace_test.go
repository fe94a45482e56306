package registry_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/apicurio"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

const (
	envelopeWithoutPrefix = "table.fields.additional.placement=type:envelope:eventType"
	byTopicName           = "value.converter.value.subject.name.strategy=TopicNameStrategy"
	byRecordName          = "value.converter.value.subject.name.strategy=RecordNameStrategy"
	byTopicAndRecordName  = "value.converter.value.subject.name.strategy=TopicRecordNameStrategy"
)

var strategies = map[string]string{"topic": byTopicName, "record": byRecordName, "topic and record": byTopicAndRecordName}

func TestEnvelopeWithoutTopicPrefix(t *testing.T) {
	need.FullSuite(t, "a schema registry")
	registry := startRegistry(t)
	for name, strategy := range strategies {
		t.Run("new by "+name, func(t *testing.T) { testValidNamespace(newShop(t, registry, envelopeWithoutPrefix, strategy)) })
	}
	if apicurio.Selected().ChecksNamespaces {
		return // No earlier release could deliver to it, so there is nothing to upgrade.
	}
	for name, strategy := range strategies {
		t.Run("upgraded by "+name, func(t *testing.T) { testUpgradeOfTheNamespace(newShop(t, registry, envelopeWithoutPrefix, strategy)) })
	}
	for name, keys := range map[string]string{"text keys": "", "Avro keys": avroKeys} {
		t.Run("older dead letter with "+name, func(t *testing.T) { testOlderDeadLetter(newShop(t, registry, envelopeWithoutPrefix, keys)) })
	}
}

// testOlderDeadLetter audits a dead letter whose value is not JSON, because the release could not parse its own schema.
func testOlderDeadLetter(s *shop) {
	s.startProgram(release.Relay(s.t, release.Eleventh))
	s.write(`{"n": 1}`, `{"n": "two"}`)
	s.awaitRecords("dead", 1)
	s.awaitRecords(s.topic, 1)
	s.audit(0, counts{Matching: 1, DeadLettered: 1})
}

// testValidNamespace relies on the consumer in arrives, which rejects invalid names.
func testValidNamespace(s *shop) {
	s.start()
	s.write(`{"n": 1}`, `{"n": "two"}`)
	s.arrives(s.t, "dead", `k {"payload":{"n":"two"},"eventType":"Changed"}`)
	s.arrives(s.t, s.topic, `k {"payload":{"n":1},"eventType":"Changed"}`)
	s.audit(0, counts{Matching: 1, DeadLettered: 1})
}

func testUpgradeOfTheNamespace(s *shop) {
	const (
		older          = `{"n": 1, "customer": {"name": "Ann"}}` // as a new version, its int could not follow the double
		latest         = `{"n": 1.5, "customer": {"name": "Ann"}}`
		noRegistration = "-value.converter.auto.register.schemas=false"
	)
	sent := 0
	deliverAndStop := func(payloads ...string) {
		s.write(payloads...)
		sent += len(payloads)
		s.awaitRecords(s.topic, sent)
		s.relay.Stop(s.t)
		s.audit(0, counts{Matching: sent})
	}
	previous := release.Relay(s.t, release.Eleventh)
	s.startProgram(previous)
	deliverAndStop(older, latest)

	s.start(noRegistration)
	deliverAndStop(older, latest)
	s.start(noRegistration, "-value.converter.use.latest.version")
	deliverAndStop(latest)
	s.start()
	deliverAndStop(latest, older, `{"n": 1.5, "note": "a new field"}`)

	s.startProgram(previous)
	deliverAndStop(older, latest)
}
