package prune

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
)

// round makes one pass over each table. The passes advance step by step together, so that the
// catalog is read and the relays are awaited once for all. A failure ends only its own pass.
type round struct {
	session
	server catalog.Server
	passes []*pass

	unpruned []dbstate.Name // relayed tables that an assumed table list leaves out
}

// roundResult summarizes the passes of a round.
type roundResult struct {
	err       error
	succeeded int
	waiting   int // failed with a transient error
}

func (p *Pruner) runRound(ctx context.Context) roundResult {
	result, err := pgsession.Query(ctx, p.cfg.Connect, pgsession.NoTimeout, p.runRoundOn)
	if err != nil {
		return roundResult{err: err}
	}
	return result
}

func (p *Pruner) runRoundOn(ctx context.Context, conn *pgx.Conn) (roundResult, error) {
	r, err := p.beginRound(ctx, conn)
	if err != nil {
		return roundResult{}, err
	}
	if err = r.mark(ctx); err == nil {
		err = r.findReaders(ctx)
	}
	if err != nil {
		r.each(ctx, r.outboxes(), func(*pass, context.Context) error { return err })
	}
	for _, s := range r.passes {
		if s.ledgerChanged {
			s.err = errors.Join(s.err, s.transact(ctx, s.saveLedger))
		}
	}
	r.each(ctx, r.outboxes(), (*pass).prove)
	r.each(ctx, r.passes, (*pass).finish)
	r.forgetDropped(ctx)
	return r.result(), nil
}

// beginRound selects the tables and prepares their passes.
func (p *Pruner) beginRound(ctx context.Context, conn *pgx.Conn) (r *round, err error) {
	r = &round{session: session{Pruner: p, conn: conn}}
	if r.server, err = query(ctx, &r.session, catalog.ReadServer); err != nil {
		return nil, err
	}
	targets, err := query(ctx, &r.session, r.selectTargets)
	if err != nil {
		return nil, err
	}
	p.track(targets)
	if len(targets) == 0 {
		return nil, errclass.Transient.Problem(repair.ReasonNoTable,
			"no outbox table of database %q matches table.include.list and has the column %q; check that option and table.field.event.payload",
			conn.Config().Database, p.cfg.Matching.Payload)
	}
	for _, t := range targets {
		r.passes = append(r.passes, &pass{session: r.session, target: t, table: t.table, began: time.Now(), now: r.server.Now, released: "true"})
	}
	r.each(ctx, r.passes, (*pass).prepare)
	return r, nil
}

// each runs a step of the passes that have not failed.
func (r *round) each(ctx context.Context, passes []*pass, step func(*pass, context.Context) error) {
	var fatal error // the connection is lost
	for _, s := range passes {
		switch {
		case s.err != nil:
		case fatal != nil:
			s.err = fatal
		default:
			if s.err = s.nameBlockers(ctx, step(s, ctx)); r.conn.IsClosed() || ctx.Err() != nil {
				fatal = s.err
			}
		}
	}
}

// outboxes returns the passes that need a proof and have not failed.
func (r *round) outboxes() []*pass {
	return slices.DeleteFunc(slices.Clone(r.passes), func(s *pass) bool { return s.err != nil || s.target.inbox })
}

// forgetDropped removes the failed passes over tables that a pattern selected and that are gone now.
func (r *round) forgetDropped(ctx context.Context) {
	failed := func(s *pass) bool { return s.err != nil && s.target.matched }
	if !slices.ContainsFunc(r.passes, failed) {
		return
	}
	relations, err := query(ctx, &r.session, catalog.ListRelations)
	if err != nil {
		return // the passes keep their errors
	}
	exists := map[catalog.Relation]bool{}
	for _, relation := range relations {
		exists[relation] = true
	}
	r.passes = slices.DeleteFunc(r.passes, func(s *pass) bool { return failed(s) && !exists[s.table.Relation] })
}

// maxErrors bounds the error of a round. The status has each table's own.
const maxErrors = 10

func (r *round) result() (result roundResult) {
	var errs []error
	reported := map[string]bool{}
	for _, s := range r.passes {
		if s.err == nil {
			result.succeeded++
			s.updateStatus(func(t *TableStatus) { t.Error = "" })
			continue
		}
		if errclass.Of(s.err) == errclass.Transient {
			result.waiting++
		}
		text := s.err.Error()
		s.updateStatus(func(t *TableStatus) { t.Error = text })
		if !reported[text] {
			reported[text], errs = true, append(errs, s.err)
		}
	}
	if len(errs) < 2 {
		result.err = errors.Join(errs...)
		return result
	}
	// The most severe error decides what happens next.
	slices.SortStableFunc(errs, func(a, b error) int { return int(errclass.Of(b) - errclass.Of(a)) })
	if len(errs) > maxErrors {
		errs = append(errs[:maxErrors], fmt.Errorf("and %d more errors; outbox-pruner -check lists them", len(errs)-maxErrors))
	}
	result.err = &errclass.Problem{Class: errclass.Of(errs[0]), Reason: errclass.Reason(errs[0]), Err: errors.Join(errs...)}
	return result
}
