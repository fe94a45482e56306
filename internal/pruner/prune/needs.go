package prune

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
)

// A row that the listed relays have confirmed may still be needed: by a relay that is not listed, or by the redrive of
// a dead letter. Neither is part of the proof. They only narrow pass.released, which every
// DELETE and every removal of a partition evaluates.

// needs is what a pass has found out about such rows.
type needs struct {
	warnings []error
	// kept names the causes for which rows stay. When it changes, rows that an earlier walk has passed may be due.
	kept []string
	// behind are the unlisted relays for which expired rows stay.
	behind []string
	// undecided are the readers for which every row stays.
	undecided []undecidedReader
	// stalled fails a single pass, after it has deleted the other rows.
	stalled error
}

// undecidedReader is a reader whose needs cannot be determined.
type undecidedReader struct {
	catalog.Reader
	cause error
}

// findReaders gives each pass the progress rows of all relays, and the unlisted slots. It must follow the mark: a relay
// that is set up later starts above the rows of the mark.
func (r *round) findReaders(ctx context.Context) error {
	var tables []*catalog.Table
	for _, s := range r.outboxes() {
		tables = append(tables, s.table)
	}
	if len(tables) == 0 {
		return nil
	}
	readers, err := query(ctx, &r.session, func(ctx context.Context, conn *pgx.Conn) (map[uint32][]catalog.Reader, error) {
		return r.cfg.Progress.Readers(ctx, conn, tables)
	})
	if err != nil {
		return err
	}
	unlisted, err := query(ctx, &r.session, func(ctx context.Context, conn *pgx.Conn) (*catalog.Unlisted, error) {
		return catalog.ReadUnlisted(ctx, conn, r.cfg.Progress, r.cfg.names())
	})
	if err != nil {
		return err
	}
	for _, s := range r.outboxes() {
		s.readers = readers[s.table.OID]
		s.unlistedSlots = unlisted.Streaming(s.layout, s.readers)
	}
	if err := r.warnAboutUnrelayed(ctx); err != nil {
		return err
	}
	return r.takeBaseline(ctx)
}

// keepNeededRows narrows s.released for each reader. expired is SQL that holds for the rows that are old enough to go.
func (s *pass) keepNeededRows(ctx context.Context, expired string) error {
	for _, reader := range s.readers {
		var err error
		if reader.NeedsRows() && !slices.Contains(s.cfg.names(), reader.Relay) {
			err = s.keepForUnlisted(ctx, reader, expired)
		} else {
			err = s.keepForRedrive(ctx, reader)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// releaseOnly keeps those of a reader's rows that do not meet a condition.
func (s *pass) releaseOnly(reader catalog.Reader, condition string) {
	s.released += " AND " + s.forRowsOf(reader, condition)
}

// forRowsOf returns a condition that also holds for every row that the reader does not read.
func (s *pass) forRowsOf(reader catalog.Reader, condition string) string {
	if reader.Table != s.table {
		oids := make([]string, len(reader.Shared))
		for i, oid := range reader.Shared {
			oids[i] = fmt.Sprint(oid)
		}
		condition = fmt.Sprintf("(tableoid <> ALL ('{%s}'::oid[]) OR (%s))", strings.Join(oids, ","), condition)
	}
	return condition
}

// keepAll keeps every row of a reader whose needs cannot be determined.
func (s *pass) keepAll(reader catalog.Reader, cause error) {
	s.releaseOnly(reader, "false")
	s.needs.kept = append(s.needs.kept, reader.Relay+": all rows")
	cause = fmt.Errorf("keeping all rows of %s, because the pruner cannot tell which of them relay %s needs: %w", reader.Table.Name, reader.Relay, cause)
	s.needs.undecided = append(s.needs.undecided, undecidedReader{Reader: reader, cause: cause})
	s.warn(cause)
}

// warn records a warning for -check, and logs it once.
func (s *pass) warn(warning error) {
	s.needs.warnings = append(s.needs.warnings, warning)
	if !s.once(warning.Error()) {
		return
	}
	advice := repair.Explain(warning)
	entry := s.log.Warn().Stringer("table", s.table.Name)
	if advice.Repair != "" {
		entry.Str("remedy", advice.Repair)
	}
	entry.Msg(advice.Cause)
}
