package recovery_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// A slot stays on the server that the relay leaves. These tests move the relay to another server and back,
// and then look at every server. Their names begin with TestLeftSlot, by which make delivery leaves them to make race.

const (
	formerPrimaryMessage = "after a switchover, drop the slot on the former primary, unless it is a permanent slot of Patroni"
	skipMessage          = "skipping the slot's events that were delivered from another server"
)

// switchOver promotes a standby after a clean shutdown of the primary, which rejoins as its standby.
func (r *rig) switchOver(standby *pgserver.Server) (former *pgserver.Server) {
	r.t.Helper()
	former = r.Server
	r.AwaitOn(standby, `SELECT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')`)
	r.awaitReplay(standby)
	r.Exec(`ALTER SYSTEM SET primary_conninfo = '` + deployment.DB(standby).DSN + `'`)
	r.must(former.Stop(r.Context(), pgserver.Fast))
	r.promote(standby)
	r.must(former.WriteFile("standby.signal", nil))
	r.must(former.Start(r.Context()))
	return former
}

// printedDrop returns the statement of the relay's warning about the former primary.
func (r *rig) printedDrop(mark int) string {
	r.t.Helper()
	statement, _ := procs.LineField(r.awaitLog(mark, formerPrimaryMessage).Text, "statement")
	return statement
}

// documentedDrops returns the manual's statements for a standby server, and for a server that is still a primary.
func documentedDrops(t *testing.T) (onStandby, onPrimary string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/postgresql.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "### A slot that stays behind\n")
	section, _, _ = strings.Cut(section, "\n#")
	blocks := regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllStringSubmatch(section, -1)
	if len(blocks) != 2 {
		t.Fatalf("the section has %d statements, want 2", len(blocks))
	}
	return blocks[0][1], blocks[1][1]
}

// unreadSlots returns the number of logical slots on a server that nobody reads.
func (r *rig) unreadSlots(server *pgserver.Server) (count int) {
	r.t.Helper()
	const sql = `SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'logical' AND NOT active`
	r.must(deployment.DB(server).Connect(r.t).QueryRow(r.Context(), sql).Scan(&count))
	return count
}

func (r *rig) requireNoUnreadSlot(servers ...*pgserver.Server) {
	r.t.Helper()
	for _, server := range servers {
		if count := r.unreadSlots(server); count != 0 {
			r.t.Errorf("the server on port %d has %d slots that nobody reads", server.Port(), count)
		}
	}
}

// dropLeftSlot requires that a server has a slot that nobody reads, and runs a statement there.
func (r *rig) dropLeftSlot(server *pgserver.Server, statement string) {
	r.t.Helper()
	if r.unreadSlots(server) != 1 {
		r.t.Fatal("no slot has stayed behind")
	}
	deployment.DB(server).Exec(r.t, statement)
}

// pruneDelivered lets the relay deliver events and the pruner delete them. It returns a check that none of them is sent again.
func (r *rig) pruneDelivered() (requireNoReplay func()) {
	r.t.Helper()
	r.AwaitWrites()
	old := make(map[string]bool)
	for _, event := range r.Committed() {
		old[event.ID] = true
	}
	r.awaitPruned()
	r.AwaitDelivery()
	r.awaitCheckpoint()
	copies := func() (count int) {
		r.must(r.Consumer.ReadAll(r.Context()))
		for _, record := range r.Consumer.Records() {
			if old[record.ID] {
				count++
			}
		}
		return count
	}
	r.StopWriting() // ReadAll needs an end
	before := copies()
	r.StartWriting()
	return func() {
		r.t.Helper()
		if replayed := copies() - before; replayed != 0 {
			r.t.Errorf("%d of %d old events were sent again", replayed, len(old))
		}
	}
}

// requireInOrder is RequireDelivered, and also requires that no replay has left a key on an old event.
func (r *rig) requireInOrder() {
	r.t.Helper()
	r.RequireDelivered()
	if stale := judge.StaleKeys(r.Committed(), r.Consumer.Records()); len(stale) > 0 {
		r.t.Errorf("keys that end on an old event: %v", stale)
	}
}

// replicated keeps the WAL that a server needs to rejoin.
func replicated(server pgserver.Config) pgserver.Config {
	server.Settings = map[string]string{"wal_keep_size": "128MB", "wal_retrieve_retry_interval": "100ms"}
	return server
}

func TestLeftSlotIsDroppedAfterEachSwitchover(t *testing.T) {
	onBothVersions(t, func(t *testing.T, server pgserver.Config) {
		r := setUp(t, deployment.Config{Server: replicated(server), FakeKafka: true})
		other := r.newStandby()
		r.begin()
		var checks []func()
		for range 2 {
			checks = append(checks, r.pruneDelivered())
			mark := r.relay.Mark()
			r.survive("slot_missing", func() { other = r.switchOver(other) })
			statement := r.printedDrop(mark)
			r.Outage(func() { // on the wrong server, and while the slot there is not in use
				r.Exec(statement)
				if r.unreadSlots(r.Server) != 1 {
					t.Fatal("the statement has dropped the primary's slot")
				}
			})
			r.dropLeftSlot(other, statement)
		}
		r.requireInOrder()
		for _, requireNoReplay := range checks {
			requireNoReplay()
		}
		r.requireNoUnreadSlot(r.Server, other)
	})
}

func TestLeftSlotIsNotReplayedAfterASwitchBack(t *testing.T) {
	onBothVersions(t, func(t *testing.T, server pgserver.Config) {
		r := setUp(t, deployment.Config{Server: replicated(server), FakeKafka: true, Schemas: []string{"public", "tenant"}})
		other := r.newStandby()
		r.begin()
		r.survive("slot_missing", func() { other = r.switchOver(other) })
		var checks []func()
		const returns = 2 // each server's old slot is read once
		for range returns {
			checks = append(checks, r.pruneDelivered())
			mark := r.relay.Mark()
			r.Outage(func() { other = r.switchOver(other) }) // these events wait in the old slot
			r.awaitLog(mark, skipMessage)
			r.AwaitDelivery()
			r.awaitCheckpoint()
		}
		r.requireInOrder()
		for _, requireNoReplay := range checks {
			requireNoReplay()
		}
		log := r.relay.Stderr()
		if skips, recoveries := strings.Count(log, skipMessage), strings.Count(log, startedMessage); skips != returns || recoveries != 1 {
			t.Errorf("the log has %d skips and %d recoveries, want %d and 1", skips, recoveries, returns)
		}
	})
}

// newCopiedStandby is newStandby from a copy of the data directory, which includes the slots.
func (r *rig) newCopiedStandby() (standby *pgserver.Server) {
	r.t.Helper()
	r.Outage(func() {
		r.must(r.Server.Stop(r.Context(), pgserver.Fast))
		var err error
		standby, err = r.Server.Copy(r.Context(), pgserver.Config{
			Files:    map[string][]byte{"standby.signal": nil},
			Settings: map[string]string{"primary_conninfo": r.AdminURL(), "wal_retrieve_retry_interval": "100ms", "hot_standby_feedback": "on"},
		}, true)
		r.must(err)
		r.t.Cleanup(func() { r.must(standby.Close()) })
		r.must(r.Server.Start(r.Context()))
	})
	return standby
}

func TestLeftSlotOnACopiedStandby(t *testing.T) {
	t.Parallel()
	for _, followsManual := range []bool{true, false} {
		t.Run(fmt.Sprint("the copied slot is dropped: ", followsManual), func(t *testing.T) {
			t.Parallel()
			r := start(t, deployment.Config{Server: replicated(pgserver.Config{}), FakeKafka: true})
			standby := r.newCopiedStandby()
			announcement := skipMessage
			if followsManual {
				onStandby, _ := documentedDrops(t)
				r.dropLeftSlot(standby, onStandby)
				announcement = "slot recovery complete"
			}
			requireNoReplay := r.pruneDelivered()
			mark := r.relay.Mark()
			r.Outage(func() {
				r.awaitReplay(standby)
				r.must(r.Server.Kill())
				r.promote(standby)
			})
			r.awaitLog(mark, announcement)
			r.requireInOrder()
			requireNoReplay()
			r.requireNoUnreadSlot(standby)
		})
	}
}

func TestLeftSlotAdviceSparesTheCopyOfAFailoverSlot(t *testing.T) {
	t.Parallel()
	r := setUp(t, deployment.Config{Server: pgserver.Config{Major: newestMajor}, FakeKafka: true, Options: []string{"slot.failover=true"}})
	standby := r.newStandby()
	r.Exec(`SELECT pg_create_physical_replication_slot('standby')`)
	r.must(standby.Exec(r.Context(), `ALTER SYSTEM SET primary_slot_name = standby`,
		`ALTER SYSTEM SET hot_standby_feedback = on`, `ALTER SYSTEM SET sync_replication_slots = on`))
	r.must(standby.Restart(r.Context(), pgserver.Fast))
	r.begin()
	mark := r.relay.Mark()
	r.survive("slot_missing", r.dropSlotInOutage)

	const copied = `SELECT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = 'outbox_relay' AND synced)`
	r.AwaitOn(standby, copied)
	documented, _ := documentedDrops(t)
	for _, statement := range []string{r.printedDrop(mark), documented} {
		rows, err := deployment.DB(standby).Connect(t).Query(r.Context(), statement)
		r.must(err)
		dropped, err := pgx.CollectRows(rows, pgx.RowTo[string])
		if err != nil || len(dropped) != 0 {
			t.Errorf("%s has dropped %d slots: %v", statement, len(dropped), err)
		}
	}
}
