package check

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/replication/polling"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// postgres checks what the mode needs that a start would begin in, which is the one that the
// progress table names, and what the mode needs that is asked for.
func (n *notes) postgres(ctx context.Context) {
	mode, _, err := n.ModeNow(ctx)
	if mode == polling.Polls || n.Mode == polling.Polls {
		n.polling(ctx)
	}
	if mode != n.Mode {
		n.ok("mode", "a start goes on with -mode %s, and then changes to %s", mode, n.Mode)
	}
	if mode == polling.Polls { // until it can stream
		n.Replication = n.AfterPolling()
		n.lenient = true
	}
	if mode == polling.Streams || n.Mode == polling.Streams {
		n.replication(ctx)
	}
	if err != nil && first(n.found) == 0 { // else its cause has most likely been told
		n.fail("mode", err)
	}
}

// polling checks the tables that are read without a slot.
func (n *notes) polling(ctx context.Context) {
	relations, err := polling.Check(ctx, *n.Polling)
	if err != nil && !errors.As(err, new(*replication.Problem)) {
		n.fail("connection", err)
		return
	}
	n.ok("connection", "%s", n.Database)
	if err != nil {
		n.fail("polling", err)
	}
	for _, rel := range relations {
		n.judge("table", n.Routable(rel), "%s has the columns that the options name, and a position that gives the order", rel)
	}
}

// replication checks what reading the WAL needs: it prints the decision that a start would come to.
func (n *notes) replication(ctx context.Context) {
	f, err := start.Look(ctx, n.Replication)
	if err != nil {
		n.fail("connection", err)
		return
	}
	n.ok("connection", "%s, %s", n.Database, f.Encryption)
	n.role(f)
	steps, d := start.Plan(&n.Replication, f, &start.Memory{})
	for _, about := range start.Subjects {
		wrong := false
		for _, p := range d.Problems {
			if p.About == about {
				wrong = true
				lenient := n.lenient
				n.lenient = lenient || !p.Blocks
				n.fail(about, p.Err)
				n.lenient = lenient
			}
		}
		if !wrong {
			n.asItMustBe(about, f)
		}
	}
	if d.Err == nil {
		n.ok("start", "it would %s", plan(steps, d, n.Replication.Slot))
	}
	n.keeping(f)
}

// plan tells the steps as a sentence goes on.
func plan(steps []start.Step, d start.Decision, slot string) string {
	words := make([]string, len(steps))
	for i, s := range steps {
		words[i] = string(s)
	}
	text := strings.Join(words, ", then ")
	if d.Step == start.Wait {
		text += fmt.Sprintf(" until %s (pid %d) lets go of slot %q", d.Holder.Application, d.Holder.PID, slot)
	}
	return text
}

func (n *notes) role(f *start.Facts) {
	switch r := &f.Role; {
	case r.Super:
		n.warn("role", "", "%s is a superuser, which is more than the relay needs: LOGIN and REPLICATION do", r.Name)
	case r.Replication:
		n.ok("role", "%s has REPLICATION", r.Name)
	case r.Group != "":
		n.ok("role", "%s is a member of %s", r.Name, r.Group)
	}
	// Without the right, the replication connection is what fails and says so.
}

// asItMustBe says what there is where nothing is wrong with it.
func (n *notes) asItMustBe(about string, f *start.Facts) {
	switch about {
	case "version":
		if f.Newer() {
			n.warn(about, "", "PostgreSQL %s is newer than every version that this release was tested with", f.Version)
			return
		}
		n.ok(about, "PostgreSQL %s", f.Version)
	case "standby":
		if f.Standby {
			n.warn(about, "", "the server is a standby, as target_session_attrs asks for: the slot there goes with it, and the primary knows nothing of it")
		}
	case "replication":
		n.ok(about, "a replication connection can be opened; system %s; with it, %d of %d walsenders are in use", f.History.SystemID, f.Senders.Used, f.Senders.Most)
	case "publication":
		n.publication(f)
	case "table":
		n.tables(f)
	case "slot":
		n.slot(f)
	}
}

func (n *notes) publication(f *start.Facts) {
	name := n.Replication.Publication
	switch {
	case f.Publication == nil:
		n.ok("publication", "%q does not exist; a start makes it: %s", name, start.PublicationSQL(&n.Replication, f))
	case f.Slot != nil && f.Publication.Age <= f.Slot.XminAge:
		n.warn("publication", "", "%q was made or altered after %q last moved its view of the catalog. If it was dropped and made again while rows were written that the slot has yet to read, a start will end with code 3 at the first of them; a check cannot see those rows", name, n.Replication.Slot)
	default:
		n.ok("publication", "%q carries what it must", name)
	}
}

func (n *notes) tables(f *start.Facts) {
	if len(f.Tables) == 0 {
		n.ok("table", "none: the events are messages")
	}
	for i := range f.Tables {
		t := &f.Tables[i]
		if !t.Chosen {
			continue
		}
		n.ok("table", "%s has the columns that the options name", t)
		made, err := n.Bind(t.Carried())
		if err != nil {
			continue // of a table whose rows of before may wait in the slot
		}
		n.records = append(n.records, made.Schemas())
		if topic, err := made.Example(); err == nil && n.After == nil && strings.HasSuffix(topic, " ") { // a transform may change the topic
			n.warn("table", `-route.topic.regex '(?<routedByValue>\S+)\s*'`, "%s: the column of -route.by.field has a fixed width, to which PostgreSQL fills values up with blanks, and Kafka refuses a topic such as %q; take text or varchar, or cut the blanks off", t, topic)
		}
	}
}

func (n *notes) slot(f *start.Facts) {
	name, s := n.Replication.Slot, f.Slot
	switch {
	case s == nil:
		n.ok("slot", "%q does not exist; a start makes it (%d of %d slots are in use)", name, f.Slots.Used, f.Slots.Most)
	case s.Active:
		n.warn("slot", "", "%q is being read by %s (pid %d): a start would wait until it lets go", name, s.Holder, s.ActivePID)
	default:
		n.ok("slot", "%q is confirmed to %s; the server keeps %d bytes of WAL for it", name, pglogrepl.LSN(s.ConfirmedFlushLSN), f.Retained())
	}
}

const alterSystem = "ALTER SYSTEM SET "

// keeping is about what the server does to a slot that nobody reads for long, and to commits
// that would wait for the relay, and so for Kafka.
func (n *notes) keeping(f *start.Facts) {
	if f.Settings["max_slot_wal_keep_size"] == "-1" {
		n.warn("max_slot_wal_keep_size", alterSystem+"max_slot_wal_keep_size = '50GB'", "it has no limit: while Kafka is down the slot keeps WAL until the disk is full. Choose what the disk can spare: beyond it events are lost, so alert on outbox_relay_slot_retained_bytes earlier")
	}
	if idle := f.Settings["idle_replication_slot_timeout"]; !slices.Contains([]string{"", "0"}, idle) { // only 18 has it
		n.warn("idle_replication_slot_timeout", alterSystem+"idle_replication_slot_timeout = 0", "a relay that is stopped for longer than %s s loses its slot, and events with it", idle)
	}
	if f.SynchronousTrap(n.Replication.ApplicationName) {
		n.warn("synchronous_standby_names", alterSystem+"synchronous_standby_names = 'NAMES OF THE STANDBYS'", "%q counts this relay as a standby: commits would wait for Kafka", f.Settings["synchronous_standby_names"])
	}
}
