package start

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/schema"
)

// world is all that Decide looks at.
type world struct {
	Config
	Facts
	Memory
}

// running is a relay that has worked for long: an ordinary role, a publication that a DBA
// made, a slot in its middle. What a case changes is named in it.
func running() *world {
	w := &world{Facts: Facts{
		Version: "17.7", Database: "shop", Role: Role{Name: "relay", Replication: true}, Settings: map[string]string{"wal_level": "logical"},
		Senders: Usage{1, 10}, Slots: Usage{1, 10}, History: replication.Position{SystemID: "7", Timeline: 1}, Self: 5, End: 100,
		Publication: &Publication{Inserts: true},
		Tables:      []Table{outbox("outbox")},
		Slot:        &dbstate.Slot{Type: "logical", Plugin: "pgoutput", Database: "shop", ConfirmedFlushLSN: 50},
	}}
	w.Config.Config = replication.Config{Slot: "s", Publication: "p"}
	w.Routable = func(rel *schema.Relation) error {
		if rel.Index("payload") < 0 {
			return errors.New("payload is missing")
		}
		return nil
	}
	return w
}

func outbox(name string) Table {
	rel := &schema.Relation{Namespace: "public", Name: name, Columns: []schema.Column{{Name: "id"}, {Name: "payload"}}}
	return Table{Schema: "public", Name: name, Kind: "r", Chosen: true, Identity: true, Usage: true, Published: true, Whole: rel, Relation: rel}
}

// change is something that a case differs in.
type change func(*world)

func all(changes ...change) change {
	return func(w *world) {
		for _, c := range changes {
			c(w)
		}
	}
}

func mode(m SnapshotMode) change { return func(w *world) { w.Snapshot = m } }

func slot(f func(*dbstate.Slot)) change { return func(w *world) { f(w.Facts.Slot) } }

func table(f func(*Table)) change { return func(w *world) { f(&w.Facts.Tables[0]) } }

// second adds another outbox table.
func second(f func(*Table)) change {
	return func(w *world) {
		t := outbox("second")
		f(&t)
		w.Facts.Tables = append(w.Facts.Tables, t)
	}
}

var (
	noSlot        change = func(w *world) { w.Facts.Slot = nil }
	marker        change = func(w *world) { w.Marker = &dbstate.Slot{Type: "logical"} }
	lost          change = slot(func(s *dbstate.Slot) { s.WALStatus = "lost" })
	ahead         change = slot(func(s *dbstate.Slot) { s.ConfirmedFlushLSN = 200 })
	held          change = slot(func(s *dbstate.Slot) { s.Active, s.ActivePID, s.Holder = true, 9, "other" })
	noPublication change = func(w *world) {
		w.Facts.Publication = nil
		w.Facts.Tables[0].Published, w.Facts.Tables[0].Relation = false, nil
	}
	owner       change = func(w *world) { w.Role.Create, w.Facts.Tables[0].Owned = true, true }
	super       change = func(w *world) { w.Role.Super, w.Facts.Tables[0].Select = true, true }
	reads       change = table(func(t *Table) { t.Select = true })
	fresh              = all(noPublication, noSlot, owner)
	interrupted change = func(w *world) { w.Facts.Publication.Comment, w.Facts.Publication.Owned = commentNoSlot, true }
	slotCreate  change = func(w *world) { w.CreateSlot = true }
	had         change = func(w *world) { w.HadSlot = true }
	standby     change = func(w *world) { w.Standby = true }
	unpublished        = func(t *Table) { t.Published, t.Relation = false, nil }
	unlisted           = func(t *Table) { t.Chosen = false }
	noPayload          = func(t *Table) {
		t.Whole = &schema.Relation{Columns: []schema.Column{{Name: "id"}}}
		t.Relation = t.Whole
	}
	hidden      = func(t *Table) { t.Relation = &schema.Relation{Columns: []schema.Column{{Name: "id"}}} }
	partitioned = func(t *Table) { t.Kind = "p" }
)

var (
	moved      change = func(w *world) { w.record.Writable, w.record.Limit = true, 40 }
	markerLost change = func(w *world) { w.Marker.WALStatus = "lost" }
)

func markerAt(at dbstate.LSN) change {
	return func(w *world) {
		w.Marker = &dbstate.Slot{Type: "logical", Plugin: "pgoutput", Database: "shop", ConfirmedFlushLSN: at}
	}
}

// confirmed is what the process has confirmed in an earlier session.
func confirmed(at pglogrepl.LSN) change {
	return func(w *world) {
		w.Position = replication.Position{SystemID: "7", Timeline: 1, Confirmed: at, Last: replication.Transaction{EndLSN: at}}
	}
}

func autocreate(a Autocreate) change { return func(w *world) { w.Autocreate = a } }

func version(v string) change { return func(w *world) { w.Version = v } }

func refused(code string) change {
	return func(w *world) {
		w.Refused = &errclass.Problem{Class: errclass.Configuration, Reason: code, Err: errors.New(code)}
	}
}

// cases say what a start does, to its end, as Plan tells it in short; behind a bar is what
// is wrong and stops nothing. This table is where each rule is written down.
var cases = []struct {
	name string
	with change
	want string
}{
	{"a relay that goes on", all(), "stream"},
	{"a relay that has streamed", had, "stream"},
	{"a newer server than was tested", version("19beta1"), "stream"},

	// The server.
	{"PostgreSQL 13", version("13.20"), "refuse unsupported"},
	{"a standby that was asked for", standby, "stream"},
	{"a standby of 15 that was asked for", all(standby, version("15.2")), "refuse standby"},
	{"a standby's copy of the primary's slot", all(standby, slot(func(s *dbstate.Slot) { s.Synced = true })), "wait standby"},
	{"a standby that was asked for, without publication", all(standby, noPublication, super), "refuse no_publication"},
	{"a standby that was asked for, without slot", all(standby, noSlot, slotCreate), "slot stream"},
	{"no logical decoding", func(w *world) { w.Settings["wal_level"] = "replica" }, "refuse object_state"},
	{"a role that may not replicate", refused("privilege"), "refuse privilege"},
	{"a password that only one connection takes", all(refused("auth"), had), "refuse auth"},
	{"no free walsender", func(w *world) {
		w.Refused = &errclass.Problem{Reason: "too_many_connections", Err: errors.New("too many")}
	}, "wait too_many_connections"},

	// The first start.
	{"a fresh database", fresh, "publication slot note stream"},
	{"a fresh database, and a superuser", all(noPublication, noSlot, super), "publication slot note stream"},
	{"a fresh database with slot.create", all(fresh, slotCreate), "publication slot note stream"},
	{"a role that owns nothing", all(noPublication, noSlot), "refuse privilege"},
	{"a role that may create and does not own the table", all(fresh, table(func(t *Table) { t.Owned = false })), "refuse privilege"},
	{"all_tables without superuser", all(fresh, autocreate(AllTables)), "refuse privilege"},
	{"all_tables as superuser", all(noPublication, noSlot, super, autocreate(AllTables)), "publication slot note stream"},
	{"no_tables, and a role that does not own the table", all(fresh, table(func(t *Table) { t.Owned = false }), autocreate(NoTables)), "publication slot note stream"},
	{"disabled", all(fresh, autocreate(Disabled)), "refuse no_publication"},
	{"disabled, as superuser", all(noPublication, noSlot, super, autocreate(Disabled)), "refuse no_publication"},
	{"killed behind the publication", all(interrupted, noSlot), "slot note stream"},
	{"killed behind the slot", interrupted, "note stream"},
	{"another relay is making the slot", all(interrupted, slot(func(s *dbstate.Slot) {
		*s = dbstate.Slot{Type: "logical", Database: "shop", Active: true, ActivePID: 9}
	})), "wait for 9"},
	{"another relay has made it, and streams", all(interrupted, held), "wait for 9"},
	{"a publication that somebody made", noSlot, "refuse slot_missing"},
	{"a publication that somebody made, with slot.create", all(noSlot, slotCreate), "slot stream"},
	{"a first try that failed at the slot", all(interrupted, noSlot, func(w *world) { w.Position = replication.Position{} }), "slot note stream"},
	{"no free slot", all(interrupted, noSlot, func(w *world) { w.Slots = Usage{10, 10} }), "refuse no_free_slot"},
	{"a failover slot", all(fresh, func(w *world) { w.Failover = true }), "publication slot note stream"},

	// A slot that is there.
	{"held by another relay", held, "wait for 9"},
	{"held by this one", slot(func(s *dbstate.Slot) { s.Active, s.ActivePID = true, 5 }), "stream"},
	{"gone, under a relay that had it", all(noSlot, had), "refuse slot_missing"},
	{"gone, under a relay that may make slots", all(noSlot, had, slotCreate), "refuse slot_missing"},
	{"gone with the note of a first start", all(noSlot, had, interrupted), "refuse slot_missing"},
	{"lost", lost, "refuse slot_lost"},
	{"lost, under a relay that had it", all(lost, had), "refuse slot_lost"},
	{"given up by 18", slot(func(s *dbstate.Slot) { s.InvalidationReason = "idle_timeout" }), "refuse slot_lost"},
	{"in conflict with recovery", slot(func(s *dbstate.Slot) { s.Conflicting = true }), "refuse slot_lost"},
	{"ahead of the server", ahead, "refuse slot_ahead"},
	{"ahead, with slot.create", all(ahead, slotCreate), "refuse slot_ahead"},
	{"physical", slot(func(s *dbstate.Slot) { s.Type, s.Database, s.Plugin = "physical", "", "" }), "refuse slot_type"},
	{"of another plugin", slot(func(s *dbstate.Slot) { s.Plugin = "wal2json" }), "refuse slot_plugin"},
	{"of another database", slot(func(s *dbstate.Slot) { s.Database = "other" }), "refuse slot_database"},
	{"with two_phase", slot(func(s *dbstate.Slot) { s.TwoPhase = true }), "refuse slot_two_phase"},
	{"without a position", slot(func(s *dbstate.Slot) { s.ConfirmedFlushLSN = 0 }), "refuse slot_position"},
	{"to become a failover slot", func(w *world) { w.Failover = true }, "failover stream"},
	{"a failover slot already", all(func(w *world) { w.Failover = true }, slot(func(s *dbstate.Slot) { s.Failover = true })), "stream"},
	{"an ordinary slot on 16", all(version("16.4"), func(w *world) { w.Failover = true }), "stream | unsupported"},

	// What the process remembers.
	{"the slot stands where this process has left it", confirmed(50), "stream"},
	{"the slot stands before that", confirmed(70), "prove stream"},
	{"the same, and it was looked for", all(confirmed(70), func(w *world) { w.Proven = true }), "stream"},
	{"the server's WAL ends before that", confirmed(110), "stream"},
	{"another timeline", all(confirmed(70), func(w *world) { w.History.Timeline = 2 }), "stream"},
	{"another server", all(confirmed(70), func(w *world) { w.History.SystemID = "8" }), "stream"},

	// The publication.
	{"gone, and remade by its owner", all(noPublication, owner, had), "publication note stream | no_publication"},
	{"gone, and not this role's to make", all(noPublication, had), "refuse privilege"},
	{"gone with the table", all(noPublication, owner, had, func(w *world) { w.Facts.Tables = nil }), "refuse no_table"},
	{"without inserts", func(w *world) { w.Facts.Publication.Inserts = false }, "refuse publication_shape"},
	{"without inserts now, and rows of before", all(had, func(w *world) { w.Facts.Publication.Inserts = false }), "stream | publication_shape"},
	{"without the table", table(unpublished), "refuse publication_shape"},
	{"without the table now, and rows of before", all(had, table(unpublished)), "stream | publication_shape"},
	{"without the table, as no_tables has it", all(table(unpublished), autocreate(NoTables)), "stream | publication_shape"},
	{"with a row filter", table(func(t *Table) { t.Filter = "(id > 5)" }), "refuse publication_shape"},
	{"partitions under their own names", table(partitioned), "refuse publication_shape"},
	{"partitions under the root's name", all(table(partitioned), func(w *world) { w.Facts.Publication.ViaRoot = true }), "stream"},
	{"a partition as an outbox of its own", table(func(t *Table) { t.Partition = true }), "stream"},
	{"a partition under the root's name", all(table(func(t *Table) { t.Partition = true; unpublished(t) }), func(w *world) { w.Facts.Publication.ViaRoot = true }), "refuse publication_shape"},
	{"a copy of the table, which the list's pattern catches", second(unpublished), "stream | publication_shape"},
	{"the same while the relay streams", all(second(unpublished), had), "stream | publication_shape"},
	{"the same at a first start", all(interrupted, noSlot, second(unpublished)), "refuse publication_shape"},
	{"another outbox, which no list names", second(unlisted), "stream | table_unnamed"},
	{"another table, which is no outbox", second(func(t *Table) { unlisted(t); noPayload(t) }), "stream"},

	// The tables.
	{"no table", func(w *world) { w.Facts.Tables = nil }, "refuse no_table"},
	{"no table, and events are messages", func(w *world) { w.Facts.Tables, w.Config.Tables.None = nil, true }, "stream"},
	{"a view", table(func(t *Table) { t.Kind = "v"; unpublished(t) }), "refuse table_kind"},
	{"a view beside the table", second(func(t *Table) { t.Kind = "v"; unpublished(t) }), "stream | table_kind"},
	{"an unlogged table", table(func(t *Table) { t.Kind = "u"; unpublished(t) }), "refuse table_kind"},
	{"an unlogged partition", table(func(t *Table) { partitioned(t); t.Unlogged = []Partition{{Name: "p1"}} }), "refuse table_kind"},
	{"a column that is needed is missing, and rows of before wait", table(noPayload), "stream | table_columns"},
	{"the same at a first start", all(fresh, table(func(t *Table) { noPayload(t); unpublished(t) })), "refuse table_columns"},
	{"the same with a slot to be made", all(interrupted, noSlot, table(noPayload)), "refuse table_columns"},
	{"a column list hides it", table(hidden), "stream | table_columns"},

	// Snapshots.
	{"initial, on a fresh database", all(fresh, reads, mode(Initial)), "publication lock marker copy note snapshot stream"},
	{"initial, without SELECT", all(fresh, mode(Initial)), "refuse privilege"},
	{"initial, and the slot is there, without SELECT", mode(Initial), "stream"},
	{"initial, killed behind the marker", all(interrupted, noSlot, marker, reads, mode(Initial)), "lock copy note snapshot stream"},
	{"initial, killed in the snapshot", all(marker, reads, mode(Initial)), "lock snapshot stream"},
	{"initial, while another relay takes it", all(marker, reads, mode(Initial), func(w *world) { w.Lock = Holder{PID: 8} }), "wait for 8"},
	{"initial, and the slot is gone", all(noSlot, reads, mode(Initial)), "refuse slot_missing"},
	{"initial, and the slot is lost", all(lost, reads, mode(Initial)), "refuse slot_lost"},
	{"initial, with one slot left of the two", all(interrupted, noSlot, reads, mode(Initial), func(w *world) { w.Slots = Usage{9, 10} }), "refuse no_free_slot"},
	{"no snapshot wanted, and one is not finished", marker, "refuse snapshot_unfinished"},
	{"initial_only", all(interrupted, noSlot, reads, mode(InitialOnly)), "lock marker copy note snapshot done"},
	{"initial_only, and none is due", mode(InitialOnly), "done"},
	{"initial_only beside a relay that streams", all(held, mode(InitialOnly)), "done"},
	{"always", all(reads, mode(Always)), "lock snapshot stream"},
	{"always, the second session of a process", all(reads, mode(Always), func(w *world) { w.Snapshotted = true }), "stream"},
	{"always, beside a relay that streams", all(reads, held, mode(Always)), "lock wait for 9"},
	{"when_needed, and it is not", mode(WhenNeeded), "stream"},
	{"when_needed, and the slot is gone", all(noSlot, reads, mode(WhenNeeded)), "lock marker copy snapshot stream"},
	{"when_needed, gone under a relay that had it", all(noSlot, had, reads, mode(WhenNeeded)), "lock marker copy snapshot stream"},
	{"when_needed, lost", all(lost, reads, mode(WhenNeeded)), "lock drop marker copy snapshot stream"},
	{"when_needed, ahead of the server", all(ahead, reads, mode(WhenNeeded)), "lock drop marker copy snapshot stream"},
	{"when_needed, and the marker is lost", all(marker, reads, func(w *world) { w.Marker.WALStatus = "lost" }, mode(WhenNeeded)), "lock snapshot stream"},
	{"when_needed, the slot is gone and the marker lost", all(noSlot, markerAt(40), markerLost, reads, mode(WhenNeeded)), "lock drop marker copy snapshot stream"},
	{"when_needed, lost, and the marker is readable", all(lost, markerAt(40), reads, mode(WhenNeeded)), "lock drop copy snapshot stream | risk"},
	{"when_needed, moved by another program", all(moved, reads, mode(WhenNeeded)), "lock snapshot stream"},
	{"when_needed, moved, without SELECT", all(moved, mode(WhenNeeded)), "refuse privilege"},
	{"when_needed, moved beyond its marker", all(moved, markerAt(40), reads, mode(WhenNeeded)), "lock drop copy snapshot stream"},
	{"initial, moved beyond its marker", all(moved, markerAt(40), reads, mode(Initial)), "refuse slot_lost"},
	{"initial, beyond its marker without a limit", all(markerAt(40), reads, mode(Initial)), "lock drop copy snapshot stream | risk"},
	{"initial, another program's slot has the marker's name", all(markerAt(40), reads, mode(Initial), func(w *world) { w.record.Writable = true }),
		"refuse snapshot_unfinished"},
	{"when_needed, lost, without SELECT", all(lost, mode(WhenNeeded)), "refuse privilege"},
	{"when_needed, lost, and a column that is needed is missing", all(lost, reads, table(noPayload), mode(WhenNeeded)), "refuse table_columns"},
	{"when_needed, lost, and the table is not published", all(lost, reads, table(unpublished), mode(WhenNeeded)), "refuse publication_shape"},
	{"when_needed, lost, without a slot for the marker", all(lost, reads, mode(WhenNeeded), func(w *world) { w.Slots = Usage{10, 10} }), "refuse no_free_slot"},
	{"when_needed, lost, with one slot left", all(lost, reads, mode(WhenNeeded), func(w *world) { w.Slots = Usage{9, 10} }), "lock drop marker copy snapshot stream"},
	{"when_needed, and the slot is somebody else's", all(slot(func(s *dbstate.Slot) { s.Plugin = "wal2json" }), mode(WhenNeeded)), "refuse slot_plugin"},
	{"snapshot and failover", all(interrupted, noSlot, reads, mode(Initial), func(w *world) { w.Failover = true }), "lock marker copy note snapshot failover stream"},
}

var short = map[Step]string{
	Stream: "stream", Done: "done", Refuse: "refuse", Wait: "wait", MakePublication: "publication", MakeSlot: "slot", NoteSlot: "note", MakeFailover: "failover",
	TakeLock: "lock", DropSlots: "drop", MakeMarker: "marker", CopyMarker: "copy", ReadSnapshot: "snapshot", ProveHistory: "prove",
}

func TestDecide(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, c := range cases {
		w := running()
		c.with(w)
		before := fmt.Sprintf("%+v %+v %+v", w.Facts, w.Facts.Slot, w.Facts.Publication)
		steps, d := Plan(&w.Config, &w.Facts, &w.Memory)
		if got := plan(steps, d); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
		if now := fmt.Sprintf("%+v %+v %+v", w.Facts, w.Facts.Slot, w.Facts.Publication); now != before {
			t.Errorf("%s: the facts have changed", c.name)
		}
		if seen[c.name] && !strings.HasPrefix(c.name, "the same") {
			t.Errorf("%s stands twice", c.name)
		}
		seen[c.name] = true
	}
}

// TestRefusalsComeFirst: a start that a person must help says so before it makes or drops anything, so that -check, which
// tells what is wrong at first, and the start agree.
func TestRefusalsComeFirst(t *testing.T) {
	t.Parallel()
	for _, a := range cases {
		for _, b := range cases {
			w := running()
			a.with(w)
			if w.Facts.Publication == nil || w.Facts.Slot == nil || w.Facts.Tables == nil {
				continue // other cases change them
			}
			b.with(w)
			if steps, d := Plan(&w.Config, &w.Facts, &w.Memory); d.Err != nil && len(steps) > 1 {
				t.Errorf("%s, and %s: %s", a.name, b.name, plan(steps, d))
			}
		}
	}
}

// plan tells steps and problems in short.
func plan(steps []Step, d Decision) string {
	var words, told []string
	for _, s := range steps {
		words = append(words, short[s])
	}
	switch {
	case d.Err != nil:
		words = append(words, errclass.Reason(d.Err))
	case d.Step == Wait:
		words = append(words, "for", fmt.Sprint(d.Holder.PID))
	}
	for _, p := range d.Problems {
		if reason := errclass.Reason(p.Err); !p.Blocks && !slices.Contains(told, reason) {
			told = append(told, reason)
		}
	}
	if d.Err == nil && len(told) > 0 {
		words = append(append(words, "|"), told...)
	}
	return strings.Join(words, " ")
}

// What a person is told must name the way out that the rules above have.
func TestWaysOut(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		with change
		want string
	}{
		"lost":          {lost, "start once with:\n\t-snapshot.mode when_needed"},
		"idle":          {func(w *world) { w.Facts.Slot.InvalidationReason = "idle_timeout" }, "because of idle_replication_slot_timeout"},
		"ahead":         {ahead, "start once with:\n\t-snapshot.mode when_needed"},
		"missing":       {noSlot, "start once with:\n\t-snapshot.mode when_needed"},
		"unfinished":    {marker, "start once with:\n\t-snapshot.mode initial"},
		"not published": {table(unpublished), "run:\n\t" + `ALTER PUBLICATION "p" ADD TABLE "public"."outbox"`},
		"filter":        {table(func(t *Table) { t.Filter = "x" }), `DROP TABLE "public"."outbox";` + "\n\t" + `ALTER PUBLICATION "p" ADD TABLE "public"."outbox";` + "\n\tCOMMIT;"},
		"no SELECT":     {all(lost, mode(WhenNeeded)), "run:\n\t" + `GRANT SELECT ON "public"."outbox" TO "relay"`},
		"may not make":  {all(noPublication, noSlot), "run:\n\t" + `CREATE PUBLICATION "p" FOR TABLE "public"."outbox" WITH (publish = 'insert')`},
	} {
		w := running()
		test.with(w)
		if d := Decide(&w.Config, &w.Facts, &w.Memory); d.Err == nil || !strings.Contains(d.Err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q", name, d.Err, test.want)
		}
	}
}

func TestStartWaitsWhileTheRelayWouldBeASynchronousStandby(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		standbys string
		change   change
		want     Step
	}{
		"named standbys":             {"ANY 1 (a, b)", all(), Stream},
		"every standby":              {"ANY 2 (a, b, *)", all(), Wait},
		"the relay's name":           {`a, "Outbox-Relay@db"`, all(), Wait},
		"another relay's name":       {`"outbox-relay@other"`, all(), Stream},
		"before the slot is created": {"*", all(noSlot, func(w *world) { w.CreateSlot = true }), MakeSlot},
		"decoding on a standby":      {"*", func(w *world) { w.Standby = true }, Stream},
		"only a snapshot":            {"*", mode(InitialOnly), Done},
		"a held slot":                {"*", held, Wait},
	} {
		w := running()
		w.ApplicationName, w.Settings["synchronous_standby_names"] = "outbox-relay@db", test.standbys
		test.change(w)
		d := Decide(&w.Config, &w.Facts, &w.Memory)
		if d.Step != test.want || (d.Err != nil) != (test.want == Wait) {
			t.Errorf("%s: got %q and %v, want %q", name, d.Step, d.Err, test.want)
		}
		if isHeld := w.Slot != nil && w.Slot.Active; errors.Is(d.Err, ErrSlotHeld) != isHeld {
			t.Errorf("%s: got %v for a slot that is held: %t", name, d.Err, isHeld)
		}
	}
}
