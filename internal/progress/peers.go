package progress

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// Progress is stored under slot.name, so a renamed relay, or that of a copied database, looks exactly like a second relay of the
// same outbox. Only the operator knows which it is. A renamed relay that starts as a new one skips the events that were waiting.

// Peers describes the relays that were set up for the same outboxes. The zero value knows of none.
type Peers struct {
	store  Store
	self   peer
	others []peer // empty once this relay has run
}

// peer summarizes the progress rows of one relay.
type peer struct {
	Name    string
	Rows    []string // the values of the column name
	HasRun  bool
	Running bool
	HasSlot bool
	// Resumable reports that the rows alone say which events are unsent.
	Resumable bool
	// AwaitsSlot reports that the rows have positions, but make the relay begin with a stream.
	AwaitsSlot bool
}

// A slot's row does not name the outboxes, so the mark in their comments identifies its relay.
// A migration's mark has the name with which it was printed.
const peersSQL = `SELECT relay, array_agg(DISTINCT name), bool_or(version > 0),
		bool_or(s.active IS true OR (mode = 'polling' AND lease_until > clock_timestamp() AND isfinite(lease_until))),
		bool_or(s.slot_name IS NOT NULL),
		bool_and(mode = 'polling' OR (checkpoint_at IS NOT NULL AND doubt IS NULL)) FILTER (WHERE name = relay) IS true,
		bool_or(name = relay AND mode = 'replication')
	FROM $progress CROSS JOIN split_part(name, ':', 1) relay
		LEFT JOIN pg_catalog.pg_replication_slots s ON s.slot_name = relay AND s.database = current_database()
	WHERE relay = $1 OR outbox::oid = ANY ($2::oid[]) OR (name <> relay AND EXISTS (
		SELECT FROM unnest($2::oid[]) t WHERE strpos(obj_description(t, 'pg_class'), format($3::text, relay)) > 0
			OR strpos(obj_description(t, 'pg_class'), format($3::text, coalesce(` + printedSlotSQL + `, relay))) > 0))
	GROUP BY relay ORDER BY relay`

// ReadPeers finds the relays of some outboxes. A progress table that is unreadable or not migrated shows none.
func (s Store) ReadPeers(ctx context.Context, conn *pgx.Conn, outboxes []uint32) (Peers, error) {
	access, err := ReadAccess(ctx, conn, s.Table, "")
	if err != nil || !access.canReadState() {
		return Peers{}, err
	}
	rows, err := conn.Query(ctx, s.fill(peersSQL), s.Relay, outboxes, dbstate.Mark("%s"))
	if err != nil {
		return Peers{}, fmt.Errorf("list the relays in %s: %w", s.Table, err)
	}
	all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[peer])
	if err != nil {
		return Peers{}, fmt.Errorf("list the relays in %s: %w", s.Table, err)
	}
	found := Peers{store: s}
	if at := slices.IndexFunc(all, func(p peer) bool { return p.Name == s.Relay }); at >= 0 {
		found.self = all[at]
		all = slices.Delete(all, at, at+1)
	}
	if !found.self.HasRun {
		found.others = all
	}
	return found, nil
}

// IsSetUp reports whether this relay has a progress row.
func (p Peers) IsSetUp() bool { return p.self.Name != "" }

// HasRun reports whether a relay of this name has used its progress rows.
func (p Peers) HasRun() bool { return p.self.HasRun }

// Polls reports whether this relay's progress is in polling mode.
func (p Peers) Polls() bool { return p.self.Resumable && !p.self.AwaitsSlot }

// HasOthers reports whether this relay is new to an outbox that has other relays.
func (p Peers) HasOthers() bool { return len(p.others) > 0 }

// MayBeRenamed reports whether one of the other relays has stopped, and so may be this one under its former name.
func (p Peers) MayBeRenamed() bool { return len(p.stopped()) > 0 }

func (p Peers) stopped() []peer {
	return slices.DeleteFunc(slices.Clone(p.others), func(other peer) bool { return other.Running })
}

// Explain adds the remedy for a rename to a problem of a relay that HasOthers. secondRelay says, in the imperative, what to
// do if there was no rename, and introduces any commands. It never prints a statement that would take the progress of a running relay.
func (p Peers) Explain(problem, secondRelay string, commands ...string) error {
	return p.ExplainWith(problem, func(lead string) repair.Step { return repair.Do(lead+secondRelay, commands...) })
}

// ExplainWith is Explain for a caller that builds the second relay's step, whose text must begin with lead.
func (p Peers) ExplainWith(problem string, secondRelay func(lead string) repair.Step) error {
	stopped := p.stopped()
	if len(stopped) != 1 {
		var names []string
		for _, other := range p.others {
			names = append(names, other.Name)
		}
		return &repair.Procedure{
			Cause: fmt.Errorf("%s, and the same outbox is relayed by %s", problem, strings.Join(names, " and ")),
			Alternatives: []repair.Step{
				repair.Do("If you renamed a relay, or copied its database, follow the link, or its waiting events are skipped"),
				secondRelay("For a second relay, "),
			},
			Link: dbstate.RenameRecipe,
		}
	}
	procedure := repair.Procedure{
		Cause:        fmt.Errorf("%s, but the stopped relay %s was set up for the same outbox", problem, stopped[0].Name),
		Details:      []string{"Only if you renamed that relay, or copied its database, follow these steps. Without them, the waiting events are skipped"},
		Steps:        p.renameSteps(stopped[0]),
		Alternatives: []repair.Step{secondRelay("A second relay of the same database must not follow these steps. Instead, ")},
		Link:         dbstate.RenameRecipe,
	}
	return procedure.Problem()
}

func (p Peers) renameSteps(former peer) []repair.Step {
	keepCheckpoint := repair.Run("To keep its checkpoint", p.renameSQL(former)...)
	switch {
	case !former.HasSlot:
		return []repair.Step{keepCheckpoint, repair.Do("Start the relay")}
	case !former.Resumable:
		return []repair.Step{
			repair.StartOnce("Restore its options, because its slot holds the waiting events. To read that slot", repair.With("slot.name", former.Name)),
			repair.Do("Keep that name, or rename the slot too, as the link describes"),
		}
	}
	return []repair.Step{
		repair.Do("Only its slot has deleted rows and logical messages, so if any may be waiting, follow the link instead"),
		keepCheckpoint,
		repair.Do("Start the relay"),
		repair.Do("Once it has caught up, drop slot " + former.Name + ", which retains WAL"),
	}
}

// renameSQL replaces the rows that a setup has added under the new name. Repeating it changes nothing.
func (p Peers) renameSQL(former peer) (statements []string) {
	table := p.store.Table.SQL()
	for _, name := range former.Rows {
		renamed := p.store.Relay + strings.TrimPrefix(name, former.Name)
		from, to := pgsession.Literal(name), pgsession.Literal(renamed)
		if slices.Contains(p.self.Rows, renamed) {
			statements = append(statements, fmt.Sprintf(
				"DELETE FROM %[1]s WHERE name = %s AND version = 0 AND outbox IN (SELECT outbox FROM %[1]s WHERE name = %[3]s)", table, to, from))
		}
		statements = append(statements, fmt.Sprintf("UPDATE %s SET name = %s WHERE name = %s", table, to, from))
	}
	return statements
}

// FirstStartSQL returns the statement that declares a first start which the setup could not prove, or "" if there is no such
// setup. The relay then polls until it has a slot, whereas slot.create would skip the events since the setup.
func (p Peers) FirstStartSQL() string {
	if p.self.HasRun || !p.self.AwaitsSlot {
		return ""
	}
	return p.store.fill(`UPDATE $progress SET mode = 'polling', start_position = done WHERE version = 0 AND name = `) +
		pgsession.Literal(p.store.Relay)
}

// OwnPublicationAdvice says how a second relay gets a provable first start.
func OwnPublicationAdvice() string {
	return "set " + repair.Option("publication.name") + " to an unused name and " + repair.RunSetup()
}
