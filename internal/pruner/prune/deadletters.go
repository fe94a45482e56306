package prune

import (
	"context"
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
)

// keepForRedrive keeps a relay's open dead letters and the later rows of their keys. The progress row need not be
// current: a relay that now streams without slot recovery still has the dead letters that it recorded earlier.
func (s *pass) keepForRedrive(ctx context.Context, reader catalog.Reader) error {
	store, state := s.cfg.Progress.Store(reader.Relay, reader.Table), reader.Row.State
	if state.Dead == "" {
		if s.table.HasPosition && catalog.IsCurrent(reader.Row) { // the relay may record its first dead letter during this pass
			s.releaseOnly(reader, store.BeforeDeadLetters())
		}
		return nil
	}
	if !s.table.HasPosition || s.table.RowSecurity {
		s.keepAll(reader, fmt.Errorf("its dead letters cannot be found under row-level security, or without the integer column %q in %s",
			s.cfg.Progress.Column, repair.Option("table.field.position")))
		return nil
	}
	var open progress.KeptDeadLetters
	err := s.byPosition(ctx, func(ctx context.Context) (err error) {
		open, err = store.ReadKeptDeadLetters(ctx, s.conn, reader.Table.SQL())
		return err
	})
	if err != nil {
		return err
	}
	key := state.Key
	if !s.table.HasColumn(key) { // it was renamed, and the relay has not stored the new name yet
		key = ""
	}
	s.releaseOnly(reader, store.UnneededForRedrive(reader.Table.SQL(), key))
	if open.Count > 0 {
		s.needs.kept = append(s.needs.kept, fmt.Sprintf("%s: %d dead letters from %d by key %s", reader.Relay, open.Count, open.First, key))
		s.warn(deadLettersWarning(reader, open, key))
	}
	return nil
}

const redriveAdvice = "Fix their cause, and run outbox-relay -resend dead-letters with that relay's options, even if you have discarded them all"

func deadLettersWarning(reader catalog.Reader, open progress.KeptDeadLetters, key string) error {
	kept := "keeping their rows and the later rows of their keys"
	switch {
	case key == "":
		kept = fmt.Sprintf("keeping every row from position %d on, because the relay has not recorded its current key column", open.First)
	case open.Flood():
		kept += fmt.Sprintf(", and every row from position %d on, because they are too many to track by key", open.Last)
	}
	return fmt.Errorf("relay %s has open dead letters in %s, the oldest at position %d: %s. %s",
		reader.Relay, reader.Table.Name, open.First, kept, redriveAdvice)
}
