package stuck_test

import "syscall"

type incident struct {
	name string
	// cause includes the operator's repair. It returns once the relays have reacted, as far as they can during a fault.
	cause func(*rig)
	// lastMajor, if set, is the last version of PostgreSQL on which the incident takes this course.
	lastMajor int
}

var incidents = []*incident{slotDropped, publicationDropped, tableUnpublished, tableJoins, leaderStopped, outboxRecreated}

var slotDropped = &incident{name: "slot dropped", cause: func(r *rig) {
	r.DropSlot()
	r.awaitRecovery()
}}

// From PostgreSQL 18 on, the stream skips the rows instead of failing, as it does for an unpublished table.
var publicationDropped = &incident{name: "publication dropped", lastMajor: 17, cause: func(r *rig) {
	r.Exec(`DROP PUBLICATION outbox_relay`)
	r.awaitWrites()
	r.SetUp()
	r.awaitRecovery()
}}

var tableUnpublished = &incident{name: "table unpublished", cause: func(r *rig) {
	r.unpublished.after = r.writer.pause(func() { r.Exec(`ALTER PUBLICATION outbox_relay DROP TABLE outbox`) })
	r.awaitLog("does not include")
	r.awaitWrites()
	r.unpublished.until = r.writer.pause(func() { r.Exec(`ALTER PUBLICATION outbox_relay ADD TABLE outbox`) })
}}

var tableJoins = &incident{name: "table joins with rows", cause: func(r *rig) {
	r.Exec(`CREATE SCHEMA tenant;` + createOutboxSQL("tenant.outbox", "public.outbox"))
	r.writer.addTable("tenant.outbox")
	r.awaitWrites()
	r.SetUp()
	r.awaitRecovery()
}}

var leaderStopped = &incident{name: "leader stopped", cause: func(r *rig) {
	r.relays[0].Send(r.t, syscall.SIGTERM)
	r.relays[0].MustEnd(r.t, exitUnconfirmed)
	r.relays[1].AwaitSlot(r.t)
	r.relays[0] = r.startRelay()
}}

var outboxRecreated = &incident{name: "outbox recreated", cause: func(r *rig) {
	r.unpublished.after = r.writer.pause(func() {
		r.Exec(`CREATE TABLE model (LIKE outbox INCLUDING ALL); DROP TABLE outbox;` + createOutboxSQL("outbox", "model") + `; DROP TABLE model`)
	})
	r.awaitLog("written while it was unpublished")
	r.awaitWrites()
	r.SetUp()
	r.awaitLog("new rows are relayed again")
}}

// createOutboxSQL includes the trigger that copies the table's events to the deployment's ledger.
func createOutboxSQL(table, like string) string {
	return `CREATE TABLE ` + table + ` (LIKE ` + like + ` INCLUDING ALL);
		CREATE TRIGGER ledger AFTER INSERT ON ` + table + ` FOR EACH ROW EXECUTE FUNCTION audit.append()`
}
