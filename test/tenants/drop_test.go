package tenants_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
)

// A dump has the OID of a dropped table instead of its name.
func TestDroppedTenantsOIDNamesAnotherRelationAfterARestore(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := start(t, mode, []string{"t1", "t2", "t3", "t4", "t5"})
		r.relay.Stop(t)
		r.write("public", "t4", "t5")
		r.Exec(`ALTER TABLE outbox_relay DROP CONSTRAINT outbox_relay_pkey; CREATE TABLE unrelated (position bigserial)`)
		for tenant, heir := range map[string]string{"t1": "outbox_position_idx", "t2": "unrelated", "t3": "t4.outbox"} {
			r.Exec(`UPDATE outbox_relay SET outbox = $2::text::regclass, state = jsonb_set(state, '{origin,table}', to_jsonb($2::text::regclass::oid::int8))
				WHERE outbox = $1::text::regclass`, tenant+".outbox", heir)
			r.Exec(`DROP SCHEMA ` + tenant + ` CASCADE`)
		}
		// The other tables keep their OIDs, as after pg_upgrade, except t4.
		r.Exec(`UPDATE outbox_relay SET state = jsonb_set(state, '{origin,table}', '1') WHERE outbox = 't4.outbox'::regclass
				AND ctid = (SELECT min(ctid) FROM outbox_relay WHERE outbox = 't4.outbox'::regclass AND state ->> 'table' IS DISTINCT FROM 't3.outbox');
			UPDATE outbox_relay SET state = jsonb_set(state, '{origin,system}', '"1"')`)
		if mode == streaming {
			r.DropSlot()
		}
		r.restart()
		r.write("t4", "t5")
		r.must(r.judge().AtLeastOnce())
		r.Exec(`ALTER TABLE outbox_relay ADD PRIMARY KEY (name, outbox)`)
	})
}

func TestRowOfDroppedTenantGivesUpItsOID(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := start(t, mode, []string{"t1", "t2"})
		for _, tenant := range []string{"t1", "t2"} {
			oid := deployment.Query[uint32](r.Deployment, `SELECT $1::text::regclass::oid`, tenant+".outbox")
			r.Exec(`DROP SCHEMA ` + tenant + ` CASCADE`)
			r.Await(`SELECT NOT EXISTS (SELECT FROM outbox_relay WHERE outbox = $1::oid)`, oid)
			r.requireFlowing()
		}
		r.relay.Stop(t)
		r.setUp()
		r.Relay(tablesOption, tables, "-check").MustEnd(t, 0)
		r.restart()
		r.must(r.judge().ExactlyOnce())
	})
}
