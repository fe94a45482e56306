package scaling_test

import "testing"

func TestSchemasAreAddedClonedAndRemoved(t *testing.T) {
	inEveryProfile(t, func(t *testing.T, f *fleet) {
		r := f.firstRelay(f.newServer(), "acme.outbox")
		r.setUp()
		r.options[tableList] = anyTenant
		r.start()
		f.startWriting(r.db, "acme")
		term := r.terminal()

		term.follow(addSchema)
		f.startWriting(r.db, "globex")

		const createRole = `psql "$SECOND_URL" -c 'CREATE ROLE outbox_relay'` // skipped, because the role exists
		scratch := r.another(secondName, f.newDatabase(r.db.Server, "scratch"), "")
		terminal{r, scratch}.follow(copyTenant, createRole, "")
		scratch.db.Exec(t, "ALTER SCHEMA acme RENAME TO initech")
		terminal{scratch, r}.follow(copyTenant, createRole, "", "acme", "initech")
		r.setUp()
		f.startWriting(r.db, "initech")
		f.awaitDelivery()
		r.requireNoRecovery()

		f.stopWriting("acme")
		r.awaitTenant()
		term.follow(dropTenant)
		must(t, f.judge().ExactlyOnce())
		r.process.AwaitReady(t)
	})
}

func TestDatabaseIsClonedFromAPreparedTemplate(t *testing.T) {
	inEveryProfile(t, func(t *testing.T, f *fleet) { testClonedDatabase(t, f, false) })
}

func TestDatabaseIsClonedFromATemplateWhoseRelayHasRun(t *testing.T) {
	inEveryProfile(t, func(t *testing.T, f *fleet) { testClonedDatabase(t, f, true) })
}

func testClonedDatabase(t *testing.T, f *fleet, hasRun bool) {
	const slotsSQL = `SELECT ARRAY(SELECT slot_name FROM pg_replication_slots)::text`
	server := f.newServer().Server
	template := f.firstRelay(f.newDatabase(server, "tenant_template"), "public.outbox")
	template.setUp()
	if hasRun {
		template.start()
		template.stop()
	}
	slots := template.db.query(slotsSQL)

	template.terminal().follow(cloneDatabase)
	tenant := template.another("globex", f.existingDatabase(server, "globex"), "public.outbox")
	tenant.options[publicationName] = template.options[publicationName]
	if !f.deletes { // the tenant's first events precede its relay
		f.startWriting(tenant.db, "public")
	}
	term := tenant.terminal()
	term.follow(renameRelay, "new=shop_relay", "new="+tenant.name())
	if hasRun && f.deletes {
		tenant.options["slot.create"] = "true"
	}
	term.follow(prepareSecond)
	tenant.start()
	delete(tenant.options, "slot.create")
	if f.deletes {
		f.startWriting(tenant.db, "public")
	}
	must(t, f.judge().ExactlyOnce())
	if !f.deletes {
		tenant.requirePruning("public.outbox")
	}

	tenant.remove()
	if remaining := template.db.query(slotsSQL); remaining != slots {
		t.Errorf("the server had the slots %s before the tenant, and has %s after it", slots, remaining)
	}
}

// remove follows the recipe for a relay whose writers have stopped.
func (r *relay) remove() {
	r.fleet.t.Helper()
	if !r.fleet.polls {
		r.drain()
	}
	r.stop()
	term, role := r.terminal(), "role="+r.role()
	term.follow(removeState, "slot=outbox_relay", "slot="+r.name(), "role=outbox_relay", role)
	term.follow(removeRole, "publication=outbox_relay", "publication="+r.options[publicationName], "role=outbox_relay", role)
}
