package deleting_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

func TestCreatingDebeziumsDefaultPublicationWarns(t *testing.T) {
	t.Parallel()
	const warning = "another connector would adopt it"
	r := &rig{Deployment: deployment.New(t, deployment.Config{FakeKafka: true, Options: []string{"publication.name=dbz_publication"}}).RecordSlot(), t: t}
	r.Exec(`ALTER ROLE outbox_relay SUPERUSER`)
	requireNone(t, r.run(0, "-publication.name", "own", "-check"), warning)
	requireInOrder(t, r.run(0, "-check"), warning)
	r.stream()
	r.awaitError(warning)
	requireNone(t, r.run(0, "-check"), warning)
}

func TestSlotWithNameOfMarkerSurvives(t *testing.T) {
	t.Parallel()
	const warning = `slot \"outbox_relay_snapshot\" has the name that the relay reserves`
	const otherSlot = `SELECT pg_create_logical_replication_slot('outbox_relay_snapshot', 'pgoutput')`
	for name, slots := range map[string]func(*rig){
		"older": func(r *rig) { r.Exec(otherSlot); r.CreateSlot() },
		"newer": func(r *rig) { r.CreateSlot(); r.Exec(otherSlot) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &rig{Deployment: deployment.New(t, deployment.Config{FakeKafka: true, Options: []string{"snapshot.mode=initial", "progress.table=none"}}), t: t}
			r.Exec(`GRANT SELECT ON outbox TO outbox_relay`)
			slots(r)
			requireInOrder(t, r.run(0, "-check", "-check.format", "json"), warning) // the relay has no place for a record yet
			r.Exec(`ALTER PUBLICATION outbox_relay OWNER TO outbox_relay`)
			requireInOrder(t, r.run(exitConfig), warning)
			r.Await(`SELECT count(*) = 2 FROM pg_replication_slots`)
		})
	}
}
