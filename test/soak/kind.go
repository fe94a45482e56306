package main

import (
	"context"
	"slices"
)

// kind is one kind of fault. do makes it, waits for the time that the fault lasts, and takes it back. An error is a
// failure of the harness, not of the relay.
type kind struct {
	name   string
	uses   []string // what it has for itself: two faults of one round never use the same
	weight int
	gentle bool // nothing breaks, so nothing may be sent twice
	late   bool // only once the relay has streamed: its slot must be there
	slot   bool // only where there is a slot
	polls  bool // only where the table is polled
	stops  bool // nothing flows meanwhile: a long one must turn the relay red
	alone  bool // not combined with actions: it is slow, or handles the relays as if there were only one
	busy   bool // the database is only slow or full; drawn with no other kind

	scenario bool // see scenarioKinds
	redrives bool // the round has dead letters that must be resent

	synchronous bool // the writers' commits must wait for the WAL

	action    bool     // done by an administrator or an application; the round has a deployment
	halts     bool     // the relays may stop and ask for an operator
	reorders  bool     // positions no longer follow the commit order, so polling does not keep it
	replaces  bool     // another table becomes the outbox
	losesSlot bool     // needs -slot.recover
	hidesRows bool     // the stream silently omits rows while it carries later ones
	needsUUID bool     // without a uuid primary key, the relay cannot tell it from a table that was emptied and filled again
	tenants   bool     // needs a second tenant, a progress row for each, and a table list that matches a new one
	layouts   []layout // the tables that it applies to; nil means all

	blocksRecovery bool // it removes rows or reuses positions, so the relays may refuse a slot recovery

	do func(ctx context.Context, r *round, f fault) error
}

func allKinds() []*kind {
	actions := slices.Concat(sequenceKinds(), schemaKinds(), settingsKinds(), slotKinds(), bypassKinds(), tenantKinds(), scenarioKinds())
	for _, k := range actions {
		k.action = true
		if slices.Equal(k.uses, table) { // its statements cannot be repeated after a crash
			k.uses = slices.Concat(table, database)
		}
	}
	return slices.Concat(linkKinds(), postgresKinds(), brokerKinds(), relayKinds(), handoverKinds(), catalogKinds(), historyKinds(),
		synchronousKinds(), busyKinds(), actions)
}

// where returns the kinds that meet a condition.
func where(kinds []*kind, condition func(*kind) bool) []*kind {
	return slices.DeleteFunc(slices.Clone(kinds), func(k *kind) bool { return !condition(k) })
}

func (k *kind) fitsLayout(l layout) bool { return k.layouts == nil || slices.Contains(k.layouts, l) }

// What faults have for themselves.
var (
	databaseLink = []string{"link to PostgreSQL"}
	brokerLink   = []string{"links to brokers"}
	database     = []string{"PostgreSQL"}
	brokers      = []string{"brokers"}
	relays       = []string{"relay"}
	catalog      = []string{"catalog"}
	table        = []string{"outbox table"}
	slot         = []string{"replication slot"}
)

// fits answers whether there is such a fault where the table is polled, or where it is not.
func (k *kind) fits(polling bool) bool { return !(k.slot && polling || k.polls && !polling) }

// disturbs answers whether two kinds need the same for themselves.
func (k *kind) disturbs(other *kind) bool {
	return slices.ContainsFunc(k.uses, func(what string) bool { return slices.Contains(other.uses, what) })
}
