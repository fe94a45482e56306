package scaling_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

const (
	movingTable  = "billing.outbox"
	stayingTable = "orders.outbox"
	// The moving table is created first, so its progress row is the one that records the slot's position.
	bothTables = movingTable + "," + stayingTable

	// namesSQL lists the relays of which the server has a slot, a publication or progress.
	namesSQL = `SELECT string_agg(name, ' ' ORDER BY name) FROM (SELECT split_part(name, ':', 1) AS name FROM outbox_relay
		UNION SELECT slot_name FROM pg_replication_slots UNION SELECT pubname FROM pg_publication) names`
)

// beforeSplit returns a running relay of two busy tables, and a second one that is not set up.
func beforeSplit(f *fleet) (first, second *relay) {
	f.t.Helper()
	first = f.firstRelay(f.newServer(), bothTables)
	first.setUp()
	first.start()
	f.startWriting(first.db, "billing", "orders")
	f.awaitDelivery()
	second = first.another(secondName, first.db, "")
	second.options["snapshot.mode"] = "no_data"
	return first, second
}

// handOver follows steps 2 to 5, in a way that causes no duplicates.
func handOver(from, to *relay) {
	f := from.fleet
	f.t.Helper()
	var drained string
	switch {
	case f.deletes:
		drained = drainAndStop(from, to)
	case f.recovers():
		stopBetweenTransactions(from, to)
	default:
		from.stop()
		to.stop()
	}
	moveTable(from, to, drained)
}

// drainAndStop follows steps 2 and 3 with a pause of the moving table's writers. It returns the position that step 4 checks.
func drainAndStop(from, to *relay) (drained string) {
	from.fleet.t.Helper()
	from.fleet.stopWriting("billing")
	drained = from.drain()
	from.stop()
	to.stop()
	return drained
}

// stopBetweenTransactions stops two relays while no transaction is open, and lets the application continue.
// TestTransactionThatSpansAMoveDuplicatesOnlyLaterEvents has the other case.
func stopBetweenTransactions(from, to *relay) {
	f := from.fleet
	f.t.Helper()
	tenants := slices.Collect(maps.Keys(f.writers))
	for _, tenant := range tenants {
		f.stopWriting(tenant)
	}
	for _, r := range []*relay{from, to} {
		if r.process != nil {
			r.drain()
		}
		r.stop()
	}
	f.startWriting(from.db, tenants...)
}

// moveTable follows steps 4 and 5. The application writes before, between and after them.
func moveTable(from, to *relay, drained string) {
	f, term := from.fleet, terminal{from, to}
	f.t.Helper()
	f.awaitWrites()
	term.follow(handOverTable, "old=outbox_relay", "old="+from.name(), "publication=outbox_relay", "publication="+from.options[publicationName],
		"new=second", "new="+to.name(), "drained=''", "drained="+drained)
	f.awaitWrites()
	kept := slices.DeleteFunc(strings.Split(from.options[tableList], ","), func(table string) bool { return table == movingTable })
	from.options[tableList] = strings.Join(kept, ",")
	to.options[tableList] = strings.TrimSuffix(movingTable+","+to.options[tableList], ",")
	if drained != "" { // the steps for going back ask for it too
		to.options["snapshot.mode"] = "no_data"
	}
	term.follow(adoptTable)
	f.awaitWrites()
}

// resume follows step 6.
func resume(f *fleet, relays ...*relay) {
	f.t.Helper()
	for _, r := range relays {
		r.start()
	}
	if f.deletes {
		f.startWriting(relays[0].db, "billing")
	}
	f.awaitDelivery()
	for _, r := range relays {
		r.setUp() // as every later deployment does
		r.terminal().run("outbox-relay -config outbox.conf -check")
	}
}

func TestTableMovesToASecondRelayAndBack(t *testing.T) {
	inEveryProfile(t, func(t *testing.T, f *fleet) {
		first, second := beforeSplit(f)
		handOver(first, second)
		resume(f, first, second)
		first.requireNoRecovery()
		if !f.deletes {
			terminal{first, second}.follow(auditBoth)
			first.requirePruning(stayingTable)
			second.requirePruning(movingTable)
		}

		handOver(second, first)
		resume(f, first)
		first.terminal().follow(retireSecond)
		first.terminal().follow(removeRole, "publication=outbox_relay", "publication="+secondName, "role=outbox_relay", "role="+second.role())
		if names := first.db.query(namesSQL); names != defaultName {
			t.Errorf("the server still has objects of %s", names)
		}
		if !f.deletes {
			first.requirePruning(movingTable)
		}
		must(t, f.judge().ExactlyOnce()) // graceful shutdowns cause no duplicates, even without a transactional id
	})
}

// The first relay's slot still has events of the table, which the second relay has sent meanwhile.
func TestTableReturnsBeforeTheFirstRelayHasRestarted(t *testing.T) {
	t.Parallel()
	f := newFleet(t, streaming)
	first, second := beforeSplit(f)
	handOver(first, second)
	second.start()
	f.stopWriting("billing")
	second.drain()
	handOver(second, first)
	resume(f, first)
	f.startWriting(first.db, "billing")
	must(t, f.judge().ExactlyOnce())
}

func TestTableMovesAfterAPrematureSetup(t *testing.T) {
	inEveryProfile(t, func(t *testing.T, f *fleet) {
		first, second := beforeSplit(f)
		premature := first.another(secondName, first.db, movingTable)
		premature.options["snapshot.mode"] = "no_data"
		premature.setUp()
		handOver(first, second)
		resume(f, first, second)
		must(t, f.judge().ExactlyOnce())
	})
}

// A relay that once had slot recovery keeps a progress row for each table, but their positions are out of date.
func TestTableMovesAfterSlotRecoveryWasTurnedOff(t *testing.T) {
	t.Parallel()
	f := newFleet(t, streaming)
	first, second := beforeSplit(f)
	first.stop()
	f.deletes, first.options["slot.recover"], second.options["slot.recover"] = true, "false", "false"
	first.start()
	handOver(first, second)
	resume(f, first, second)
	handOver(second, first)
	resume(f, first)
	must(t, f.judge().ExactlyOnce())
}

// The drain's query names the first relay's slot. Pasted unchanged on the way back, it succeeds while events wait in the second one.
func TestTableStaysIfTheWrongSlotWasDrained(t *testing.T) {
	t.Parallel()
	f := newFleet(t, deletingWriters)
	first, second := beforeSplit(f)
	handOver(first, second)
	resume(f, first, second)
	second.stop()
	f.awaitWrites()
	f.stopWriting("billing")
	drained := first.drain()
	first.stop()

	output, err := first.terminal().try(handOverTable.text(t, "old=outbox_relay", "old=second", "publication=outbox_relay", "publication=second",
		"new=second", "new=outbox_relay", "drained=''", "drained="+drained))
	if err == nil {
		t.Fatal("the script moves a table whose events wait in the old slot")
	}
	requireWords(t, output, "the slot second is not drained")

	resume(f, second, first)
	handOver(second, first)
	resume(f, first)
	must(t, f.judge().ExactlyOnce())
}

func TestScriptsOfASplitRejectMistakes(t *testing.T) {
	const stateSQL = `SELECT concat(ARRAY(SELECT (name, outbox) FROM outbox_relay ORDER BY 1), ARRAY(SELECT slot_name FROM pg_replication_slots),
		ARRAY(SELECT oid FROM pg_publication_rel ORDER BY 1), obj_description('billing.outbox'::regclass, 'pg_class'))`
	const noProgress = "has no progress for"
	inEveryProfile(t, func(t *testing.T, f *fleet) {
		first, _ := beforeSplit(f)
		withoutRecovery := first.another("third", first.db, "other.outbox")
		withoutRecovery.options["mode"], withoutRecovery.options["slot.recover"] = "replication", "false"
		withoutRecovery.setUp()
		before := first.db.query(stateSQL)
		rejects := func(reason string, edits ...string) {
			t.Helper()
			output, err := first.terminal().try(handOverTable.text(t, edits...))
			if err == nil {
				t.Fatalf("the script accepts %q", edits)
			}
			requireWords(t, output, reason)
		}

		rejects("a relay is still running")
		first.stop()
		rejects("no relay in this database", "old=outbox_relay", "old=typo")
		rejects(noProgress, "new=second", "new="+withoutRecovery.name())
		if f.deletes {
			rejects(noProgress)
		}
		if !f.polls {
			rejects(`publication "typo" does not exist`, "publication=outbox_relay", "publication=typo", "drained=''", "drained=0/1")
		}
		first.terminal().follow(retireSecond, secondName, defaultName) // this relay still has tables
		if after := first.db.query(stateSQL); after != before {
			t.Fatalf("%s became %s", before, after)
		}
		first.start()
		must(t, f.judge().ExactlyOnce())
	})
}
