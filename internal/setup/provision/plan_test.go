package provision

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/pruner/install"
	"github.com/outbox-relay/outbox-relay/internal/setup/ddl"
)

const (
	seeds    = 60
	allSteps = math.MaxInt
)

func eachSeed(t *testing.T, test func(*testing.T, *rand.Rand)) {
	t.Parallel()
	for seed := range uint64(seeds) {
		if !t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { test(t, rand.New(rand.NewPCG(seed, 0))) }) {
			return
		}
	}
}

// randomDatabase has up to three outboxes, some of which exist. No relay has run on it.
func randomDatabase(t *testing.T, random *rand.Rand, streams bool) *database {
	names := []string{"public.outbox", "north.outbox", "south.events"}[:1+random.IntN(3)]
	list, err := dbstate.ParseList(strings.Join(names, ","))
	if err != nil {
		t.Fatal(err)
	}
	c := &Config{
		Script: ddl.Setup{
			Name: "relay", Publication: "outbox_relay", Position: "position", Tables: names, Recover: streams,
			Progress: dbstate.Name{Schema: "public", Table: "outbox_relay"},
		},
		Filter:       dbstate.Filter{IncludeTables: list},
		AddPosition:  !streams || random.IntN(2) == 0,
		Relay:        Role{Name: "relay", Password: "secret"},
		Applications: []string{"app"},
		PrunerState:  install.DefaultState,
	}
	c.Pruner = []Role{c.Relay, {Name: "pruner"}}[random.IntN(2)]
	d := newDatabase(t, c)
	for _, name := range c.plainNames() {
		if random.IntN(3) == 0 {
			continue
		}
		outbox := d.addTable(name)
		d.schemas[name.Schema], outbox.neverUsed, outbox.large = true, false, random.IntN(4) == 0
		outbox.Access.Comment = []string{"", "Events of the shop"}[random.IntN(2)]
		if random.IntN(2) == 0 {
			d.addPosition(outbox)
			outbox.Position.Cache = []int64{1, 1, 1, 20}[random.IntN(4)]
		}
	}
	return d
}

// setUpFully also makes the operator's repairs.
func (d *database) setUpFully() {
	if d.setUp(allSteps).Problems == nil {
		return
	}
	for _, t := range d.outboxes {
		t.Position.Cache, t.large = 1, false
	}
	d.config.AddPosition = true
	if problems := d.setUp(allSteps).Problems; problems != nil {
		d.t.Fatalf("after the repairs: %v", problems)
	}
}

func TestEachRoleGetsWhatItNeedsAndNoMore(t *testing.T) {
	eachSeed(t, func(t *testing.T, random *rand.Rand) {
		d := randomDatabase(t, random, random.IntN(2) == 0)
		d.setUpFully()
		c := d.config
		if len(d.outboxes) != len(c.Script.Tables) {
			t.Fatalf("%d outboxes for %q", len(d.outboxes), c.Script.Tables)
		}
		for _, outbox := range d.outboxes {
			for p, want := range map[privilege]bool{
				{"relay", outbox.SQL(), "SELECT"}:                  true,
				{"relay", outbox.SQL(), "INSERT"}:                  false,
				{"relay", outbox.SQL(), "DELETE"}:                  c.Pruner == c.Relay,
				{"relay", c.Script.Progress.SQL(), "UPDATE"}:       true,
				{"relay", databaseObject("shop"), "CONNECT"}:       true,
				{c.Pruner.Name, outbox.SQL(), "DELETE"}:            true,
				{c.Pruner.Name, c.PrunerState.SQL(), "INSERT"}:     true,
				{c.Pruner.Name, databaseObject("shop"), "CONNECT"}: true,
				{"app", outbox.SQL(), "INSERT"}:                    true,
				{"app", schemaObject(outbox.Schema), "USAGE"}:      true,
				{"app", outbox.SQL(), "DELETE"}:                    false,
				{"app", c.Script.Progress.SQL(), "UPDATE"}:         false,
			} {
				if d.held[p] != want {
					t.Errorf("%+v is %t, want %t", p, !want, want)
				}
			}
			if tracked := d.hasRow(outbox.OID); tracked != (len(d.rows) > 0) || tracked && !outbox.Position.Indexed || !tracked && d.slotRow == nil {
				t.Errorf("%s is half tracked: %+v, %+v", outbox, d.rows, outbox.Position)
			}
			if c.streams() && (outbox.unpublished != nil || !d.roles["relay"].replication) {
				t.Errorf("%s cannot be streamed", outbox)
			}
		}
	})
}

func TestAnInterruptedSetupKeepsTheFirstStart(t *testing.T) {
	eachSeed(t, func(t *testing.T, random *rand.Rand) {
		d := randomDatabase(t, random, true)
		if random.IntN(3) == 0 { // no outbox can be tracked before the operator's repair
			d.config.AddPosition = true
			for _, outbox := range d.outboxes {
				d.addPosition(outbox)
				outbox.Position.Cache = 20
			}
		}
		for range random.IntN(4) {
			d.setUp(random.IntN(8))
		}
		d.setUpFully()
		if !d.permitsFirstStart() {
			t.Errorf("no relay has run, but it may not create its slot: %+v, %+v", d.rows, d.slotRow)
		}
	})
}

func TestNoSetupHidesALostSlot(t *testing.T) {
	eachSeed(t, func(t *testing.T, random *rand.Rand) {
		d := randomDatabase(t, random, true)
		d.setUpFully()
		// A relay runs and events are written. Then the slot is lost.
		for _, outbox := range d.outboxes {
			outbox.neverUsed = false
		}
		for oid := range d.rows {
			d.rows[oid] = progress.Registration{OID: oid, Started: true}
		}
		if d.slotRow != nil {
			d.slotRow = &progress.Registration{OfSlot: true, Started: true}
		}
		var history []int
		events := []func(){
			d.dropProgress, d.deleteRows, d.dropPublication,
			func() { d.config.AddPosition = true },
			func() { d.setUp(random.IntN(6)) },
			func() { d.setUp(allSteps) },
		}
		for range 8 {
			history = append(history, random.IntN(len(events)))
			if events[history[len(history)-1]](); d.permitsFirstStart() {
				t.Fatalf("after the events %v, the relay would replace its lost slot silently", history)
			}
		}
	})
}

func TestASchemaDumpMayStart(t *testing.T) {
	eachSeed(t, func(t *testing.T, random *rand.Rand) {
		d := randomDatabase(t, random, true)
		d.config.AddPosition = true
		d.setUpFully()
		d.deleteRows()
		for _, outbox := range d.outboxes {
			outbox.neverUsed = true
		}
		if d.setUpFully(); !d.permitsFirstStart() {
			t.Error("outboxes that never had an event need -slot.create")
		}
	})
}

func TestAnotherRelaysNamesAreRejected(t *testing.T) {
	eachSeed(t, func(t *testing.T, random *rand.Rand) {
		d := randomDatabase(t, random, true)
		billing := neighbor{Table: newTable(dbstate.Name{Schema: "billing", Table: "outbox"}).Table, published: true, publishedAny: true}
		billing.OID = 1000
		option := "slot.name"
		switch random.IntN(4) {
		case 0:
			d.slot.Slot = &dbstate.Slot{Type: "logical", Database: "other"}
			_, d.slot.Conflict = d.slot.Mismatch("relay", "shop")
		case 1:
			d.addTable(d.config.Script.Progress)
			d.rows[billing.OID] = progress.Registration{OID: billing.OID, Started: random.IntN(2) == 0}
		case 2:
			d.slotRow, billing.Access.Comment = &progress.Registration{OfSlot: true}, dbstate.Mark("relay")
		case 3:
			d.publication, billing.Access.Comment, option = &dbstate.Publication{Inserts: true}, dbstate.Mark("billing"), "publication.name"
		}
		d.unselected = []neighbor{billing}
		if plan, err := d.plan(); err == nil || !strings.Contains(err.Error(), option) {
			t.Errorf("got %v and %+v, want an error that names %s", err, plan, option)
		}
	})
}

func TestAnExistingPrunerKeepsItsJob(t *testing.T) {
	eachSeed(t, func(t *testing.T, random *rand.Rand) {
		d := randomDatabase(t, random, true)
		if len(d.outboxes) == 0 {
			d.addPosition(d.addTable(d.config.plainNames()[0]))
		}
		c := d.config
		c.Pruner = c.Relay
		d.addTable(c.PrunerState)
		d.roles["cron"], d.stateWriters = role{login: true}, []string{"cron"}
		d.grant("SELECT, DELETE", d.outboxes[0].SQL(), "cron")
		d.setUpFully()
		if !d.held[privilege{"cron", c.Script.Progress.SQL(), "SELECT"}] {
			t.Error("the pruner cannot read the progress")
		}
		if d.optionalHeld != nil || d.held[privilege{"relay", c.PrunerState.SQL(), "INSERT"}] ||
			slices.ContainsFunc(d.outboxes, func(t *table) bool { return d.held[privilege{"relay", t.SQL(), "DELETE"}] }) {
			t.Errorf("the relay's role got the pruner's privileges: %v", d.held)
		}
	})
}
