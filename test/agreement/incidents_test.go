package agreement_test

import "slices"

// remedy is the simplest action that repairs an incident.
type remedy string

const (
	byStart remedy = "a start"
	bySetup remedy = "-setup"
	byHand  remedy = "a manual procedure"
)

// incident is a fault of the recommended setup, after a relay has stored a checkpoint and while events are waiting.
type incident struct {
	state
	remedy remedy
	// logs is a phrase of the error that the relay logs. It is "" if the relay has nothing to ask for.
	logs string
	// whileRunning also tries the damage under a running relay.
	whileRunning bool
	// exits means that a running relay stops at the next event.
	exits bool
	// fix follows advice that has no command.
	fix func(*world)
}

const (
	dropPublication = `DROP PUBLICATION outbox_relay`
	unpublish       = `ALTER PUBLICATION outbox_relay DROP TABLE outbox`
	publishUpdates  = `ALTER PUBLICATION outbox_relay SET (publish = 'update')`
	recreateOutbox  = `CREATE TABLE fresh (LIKE outbox INCLUDING ALL); DROP TABLE outbox; ALTER TABLE fresh RENAME TO outbox`
	revokeGrants    = `REVOKE ALL ON ALL TABLES IN SCHEMA public FROM $relay; REVOKE ALL ON ALL SEQUENCES IN SCHEMA public FROM $relay`

	notPublished = "does not include"
	notGranted   = "lacks SELECT"
	losesDeleted = "is lost if its writer deletes the row"
)

func damaged(name string, statements ...string) state { return state{name: name, damage: statements} }

// namedState returns a state of namedStates.
func namedState(name string) state {
	states := namedStates()
	return states[slices.IndexFunc(states, func(s state) bool { return s.name == name })]
}

// with adds a second fault to a state.
func (s state) with(name string, statements ...string) state {
	s.name += " and " + name
	s.damage = slices.Concat(s.damage, statements)
	return s
}

// commonIncidents are those whose manual procedures would reorder events or resend the table.
func commonIncidents() []incident {
	return []incident{
		{state: namedState("invalidated slot"), remedy: byStart},
		{state: namedState("cloned tenant"), remedy: bySetup, logs: notPublished},
		{state: damaged("recreated outbox", recreateOutbox), remedy: bySetup, logs: notPublished},
	}
}

func incidentsRepairedByStart() []incident {
	partitioned := damaged("new partition", `CREATE TABLE later PARTITION OF outbox FOR VALUES FROM (3) TO (MAXVALUE)`)
	partitioned.sql = []string{
		`CREATE TABLE outbox (` + columns + `, position bigint GENERATED ALWAYS AS IDENTITY) PARTITION BY RANGE (position)`,
		`CREATE TABLE earlier PARTITION OF outbox FOR VALUES FROM (MINVALUE) TO (3)`,
	}
	return []incident{
		{state: damaged("dropped slot", dropSlot), remedy: byStart},
		{state: damaged("advanced slot", advanceSlot), remedy: byStart},
		{state: damaged("recreated slot", recreateSlot), remedy: byStart},
		{state: namedState("slot ahead of the WAL"), remedy: byStart},
		{state: recreatedPublication(), remedy: byStart},
		{state: partitioned, remedy: byStart},
		{state: damaged("truncated outbox", `TRUNCATE outbox RESTART IDENTITY`), remedy: byStart},
	}
}

func recreatedPublication() state {
	s := damaged("recreated publication", dropPublication)
	s.prepare = func(w *world) {
		w.write("postgres")
		w.exec(publication)
	}
	return s
}

func incidentsRepairedBySetup() []incident {
	child := damaged("unpublished child", `CREATE TABLE child () INHERITS (outbox); CREATE INDEX ON child (position)`)
	return []incident{
		{state: damaged("dropped publication", dropPublication), remedy: bySetup, logs: losesDeleted, whileRunning: true},
		{state: damaged("unpublished table", unpublish), remedy: bySetup, logs: losesDeleted, whileRunning: true},
		{state: child, remedy: bySetup, logs: notPublished},
		{state: damaged("revoked grants", revokeGrants), remedy: bySetup, logs: notGranted, whileRunning: true},
		{state: damaged("dropped progress table", `DROP TABLE outbox_relay`), remedy: bySetup},
	}
}

func incidentsRepairedByHand() []incident {
	const setTable = `ALTER PUBLICATION outbox_relay SET TABLE outbox `
	filtered := damaged("row filter", setTable+`WHERE (type <> 'Placed')`)
	listed := damaged("column list", setTable+`(id, aggregatetype, payload)`)
	filtered.since, listed.since = 15, 15
	renamed := damaged("renamed column", `ALTER TABLE outbox RENAME created_at TO written_at`)
	renamed.options = []string{"table.field.event.timestamp=created_at"}
	reset := state{name: "reset sequence", prepare: func(w *world) {
		for range 10 { // so that the sequence stays below the highest position
			w.write("postgres")
		}
		w.exec(`ALTER TABLE outbox ALTER position RESTART`)
	}}
	return []incident{
		{state: damaged("no inserts", publishUpdates), remedy: byHand, logs: "does not publish inserts", whileRunning: true},
		{state: filtered, remedy: byHand, logs: "hides rows", whileRunning: true},
		{state: listed, remedy: byHand, logs: "column list", whileRunning: true, exits: true},
		{state: damaged("unlogged", unpublish, `ALTER TABLE outbox SET UNLOGGED`), remedy: byHand, logs: "is unlogged"},
		{state: reset, remedy: byHand, logs: "raise the sequence"},
		{state: renamed, remedy: byHand, logs: "created_at", fix: func(w *world) { w.configure("table.field.event.timestamp=written_at") }},
	}
}

func pairsOfIncidents() []incident {
	tenant, invalidated := namedState("cloned tenant"), namedState("invalidated slot")
	bothGone := damaged("recreated outbox and dropped slot", recreateOutbox, dropSlot)
	bothGone.prepare = func(w *world) { w.excused = w.written } // neither the table nor the slot has the waiting event
	return []incident{
		{state: bothGone, remedy: bySetup, logs: "no progress row"},
		{state: tenant.with("dropped slot", dropSlot), remedy: bySetup, logs: "no progress row"},
		{state: tenant.with("dropped publication", dropPublication), remedy: bySetup, logs: losesDeleted},
		{state: tenant.with("revoked grants", revokeGrants), remedy: bySetup, logs: notGranted},
		{state: tenant.with("no inserts", publishUpdates), remedy: byHand, logs: "does not publish inserts"},
		{state: invalidated.with("unpublished table", unpublish), remedy: bySetup, logs: notPublished},
		{state: invalidated.with("revoked grants", revokeGrants), remedy: bySetup, logs: notGranted},
		{state: recreatedPublication().with("revoked grants", revokeGrants), remedy: bySetup, logs: notGranted},
	}
}
