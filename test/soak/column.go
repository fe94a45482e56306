package main

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
)

const (
	addedColumn = "origin"
	// addedKey starts the keys of the events that fill the added column. Its value is their key.
	addedKey = "with the added column"
)

// addHeaderColumn deploys a column together with the option that makes it a header, while events without it are waiting.
func addHeaderColumn(ctx context.Context, r *round, f fault) error {
	statements := []string{r.insertEventsSQL("outbox", "before the added column")}
	for _, name := range r.plan.deployment.tables() {
		statements = append(statements, `ALTER TABLE `+name+` ADD COLUMN `+addedColumn+` text`)
	}
	statements = append(statements, `INSERT INTO outbox (aggregatetype, aggregateid, type, payload, `+addedColumn+`)
		SELECT '`+r.types[0]+`', key, 'Changed', '{"version": 1}', key FROM generate_series(1, 5) n, concat('`+addedKey+` ', n) key`)
	r.sendsAddedColumn.Store(true)
	return r.steps(ctx, f, statements...)
}

// checkAddedHeader records which events have the header, and demands its value from those that fill the column.
func (r *round) checkAddedHeader(id string, record *kgo.Record) {
	at := slices.IndexFunc(record.Headers, func(h kgo.RecordHeader) bool { return h.Key == addedColumn })
	if key := string(record.Key); strings.HasPrefix(key, addedKey) && (at < 0 || string(record.Headers[at].Value) != key) {
		r.fail("the record with key %q lacks the header of the added column: %q", key, record.Headers)
	}
	if at >= 0 {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.withAddedHeader[id] = true
	}
}

// sentWithoutAddedHeader counts the remaining rows whose records all predate the option. -verify must report them as different.
func (r *round) sentWithoutAddedHeader(ctx context.Context, remaining func(judge.Committed) bool) (n int) {
	if !r.sendsAddedColumn.Load() {
		return 0
	}
	rows := r.committed(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, row := range rows {
		if remaining(row) && row.Topic != r.deadLetterTopic() && !r.withAddedHeader[row.ID] {
			n++
		}
	}
	return n
}

// replaysWithAddedHeader reports whether unconfirmed events may have been read from the table again, and so with the
// new header. They then match no receipt, which is why the manual asks for a graceful shutdown before such a change.
func (r *round) replaysWithAddedHeader() bool {
	if !r.plan.draws(columnAdded) {
		return false
	}
	graceful := len(r.plan.faults) == 1 && !r.plan.faults[0].kills()
	return !graceful && (r.plan.polling || r.recoveries > 0)
}
