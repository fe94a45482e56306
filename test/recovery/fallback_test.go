package recovery_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
)

// advanceWAL keeps the positions of two new servers from being almost equal by accident.
func advanceWAL(t *testing.T, server *pgserver.Server) {
	t.Helper()
	for range 6 {
		deployment.DB(server).Exec(t, `SELECT pg_logical_emit_message(true, 'filler', ''); SELECT pg_switch_wal()`)
	}
}

// moveTo switches to a server that subscribes to the primary, and replicates back as a fallback. lastWrite runs after the relay has stopped.
func (r *rig) moveTo(target *pgserver.Server, lastWrite func()) (former *pgserver.Server) {
	r.t.Helper()
	former = r.Server
	r.Outage(func() {
		r.StopWriting()
		lastWrite()
		r.cutOver(target)
		r.Exec(`SELECT setval('outbox_position_seq', max(position)) FROM outbox`)
		if !deployment.Query[bool](r.Deployment, `SELECT EXISTS (SELECT FROM pg_publication WHERE pubname = 'green')`) {
			r.Exec(`CREATE PUBLICATION green FOR ALL TABLES`)
		}
		deployment.DB(former).Exec(r.t, `CREATE SUBSCRIPTION green CONNECTION '`+r.AdminURL()+`' PUBLICATION green WITH (copy_data = false)`)
		r.StartWriting()
	})
	return former
}

// onGreen returns a deployment that has moved to green, and the blue server, which is kept current.
func onGreen(t *testing.T, blueIsAhead bool) (_ *rig, blue *pgserver.Server) {
	t.Helper()
	binaries := completeBinaries(t, newestMajor)
	r := start(t, deployment.Config{Server: pgserver.Config{Binaries: binaries}, FakeKafka: true})
	green := r.newGreen(binaries)
	if blueIsAhead {
		advanceWAL(t, r.Server)
	} else {
		advanceWAL(t, green)
	}
	r.awaitCheckpoint()
	r.survive("slot_missing", func() { blue = r.moveTo(green, func() {}) })
	return r, blue
}

func TestLeftSlotAllowsAFallbackToBlue(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		blueIsAhead, followsManual bool
		cause                      string
	}{
		"the slots are dropped":           {blueIsAhead: true, followsManual: true, cause: "slot_missing"},
		"blue keeps its slot, and leads":  {blueIsAhead: true, cause: "slot_recreated"},
		"blue keeps its slot, and trails": {cause: "slot_recreated"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, drop := documentedDrops(t)
			r, blue := onGreen(t, tt.blueIsAhead)
			if tt.followsManual {
				r.dropLeftSlot(blue, drop)
			}
			requireNoReplay := r.pruneDelivered()
			r.Await(`SELECT lower(skipped) = 1 FROM outbox_relay`) // the checkpoint no longer covers the pruned rows
			var green *pgserver.Server
			r.survive(tt.cause, func() { green = r.moveTo(blue, func() {}) })
			r.dropLeftSlot(green, drop)
			r.requireInOrder()
			requireNoReplay()
			r.requireNoUnreadSlot(blue, green)
		})
	}
}

func TestLeftSlotWithARowDeletedUnsentStopsAFallback(t *testing.T) {
	t.Parallel()
	r, blue := onGreen(t, true)
	r.pruneDelivered()
	r.moveTo(blue, func() {
		id := deployment.Query[string](r.Deployment, r.InsertSQL()+` RETURNING id::text`)
		r.Exec(`DELETE FROM outbox WHERE id = $1::text::uuid`, id)
	})
	r.relay.MustEnd(t, exitOperator, "the slot holds 1 unsent events whose rows were deleted")
}
