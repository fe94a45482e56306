package load

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"

	"github.com/jackc/pgx/v5"
)

// aggregate is what a version belongs to.
type aggregate struct{ kind, id string }

const (
	maxParts = 4
	// maxKeys bounds the keys of one transaction, so that large transactions do not lock most of the keys and make the
	// writers take turns: transactions that overlap in the WAL are what the relay has to cope with.
	maxKeys = 8
)

// transaction is one under way: the aggregates that it may change, all of which it has locked.
type transaction struct {
	*writer
	keys     []aggregate
	versions map[aggregate]int64 // the last ones given out
}

// transact writes a transaction of rows, savepoints and an end that are chosen by chance. It returns how many rows were
// written, and how many of them are committed.
func (w *writer) transact(ctx context.Context) (written, committed int, err error) {
	c, r := w.load.config, w.random
	written = 1 + r.IntN(c.MaxRows)
	if r.Float64() < c.HugeShare {
		written = 1 + r.IntN(c.HugeRows)
	}
	tx, err := w.conn.Begin(ctx)
	if err != nil {
		return written, 0, err
	}
	t, err := w.lock(ctx, tx, 1+r.IntN(min(written, maxKeys)))
	if err != nil {
		return written, 0, err // the connection is given up, and the server rolls back
	}
	parts := 1 + r.IntN(min(written, maxParts))
	for i := range parts {
		kept, err := t.writePart(ctx, tx, written*(i+1)/parts-written*i/parts)
		if err != nil {
			return written, 0, err
		}
		committed += kept
	}
	if err := t.store(ctx, tx); err != nil {
		return written, 0, err
	}
	if r.Float64() < c.RollbackShare {
		return written, 0, tx.Rollback(ctx)
	}
	if err := tx.Commit(ctx); err != nil {
		return written, 0, err // they may be there nevertheless
	}
	return written, committed, nil
}

// lock chooses aggregates and locks their counters until the end of the transaction, so that the versions of each are
// committed in the order in which they are given out. All writers lock in one order, so there is no deadlock.
func (w *writer) lock(ctx context.Context, tx pgx.Tx, keys int) (*transaction, error) {
	c, t := w.load.config, &transaction{writer: w, versions: make(map[aggregate]int64)}
	kinds, ids := make([]string, keys), make([]string, keys)
	for i := range keys {
		kinds[i], ids[i] = c.AggregateTypes[w.random.IntN(len(c.AggregateTypes))], fmt.Sprintf("%skey-%d", c.KeyPrefix, w.random.IntN(c.Keys))
		t.keys = append(t.keys, aggregate{kinds[i], ids[i]})
	}
	found, err := tx.Query(ctx, `SELECT aggregatetype, aggregateid, version FROM `+counters+`
		WHERE (aggregatetype, aggregateid) IN (SELECT * FROM unnest($1::text[], $2::text[]))
		ORDER BY aggregatetype, aggregateid FOR UPDATE`, kinds, ids)
	if err == nil {
		var a aggregate
		var version int64
		_, err = pgx.ForEachRow(found, []any{&a.kind, &a.id, &version}, func() error {
			t.versions[a] = version
			return nil
		})
	}
	if err != nil {
		return nil, fmt.Errorf("lock the counters: %w", err)
	}
	return t, nil
}

// store notes the versions that were given out. Those of rows that were rolled back to a savepoint are not given out
// again: gaps do not matter, and such a row that appears nevertheless cannot be taken for another.
func (t *transaction) store(ctx context.Context, tx pgx.Tx) error {
	var kinds, ids []string
	var last []int64
	for a, v := range t.versions {
		kinds, ids, last = append(kinds, a.kind), append(ids, a.id), append(last, v)
	}
	_, err := tx.Exec(ctx, `UPDATE `+counters+` c SET version = n.version
		FROM unnest($1::text[], $2::text[], $3::bigint[]) n (aggregatetype, aggregateid, version)
		WHERE c.aggregatetype = n.aggregatetype AND c.aggregateid = n.aggregateid`, kinds, ids, last)
	if err != nil {
		return fmt.Errorf("store the counters: %w", err)
	}
	return nil
}

// writePart writes n rows, in a savepoint if the lot says so, the second half of them then perhaps in one inside of it.
// It returns how many of them are kept.
func (t *transaction) writePart(ctx context.Context, tx pgx.Tx, n int) (kept int, err error) {
	if n == 0 {
		return 0, nil
	}
	if t.random.Float64() >= t.load.config.SavepointShare {
		return n, t.insert(ctx, tx, n)
	}
	savepoint, err := tx.Begin(ctx)
	if err != nil {
		return 0, fmt.Errorf("set a savepoint: %w", err)
	}
	own := n - n/2
	kept, err = t.writePart(ctx, savepoint, n/2)
	if err := errors.Join(err, t.insert(ctx, savepoint, own)); err != nil {
		return 0, err
	}
	if t.random.IntN(2) == 0 {
		return 0, savepoint.Rollback(ctx)
	}
	return own + kept, savepoint.Commit(ctx)
}

// insert writes n rows of the locked aggregates by one statement.
func (t *transaction) insert(ctx context.Context, tx pgx.Tx, n int) error {
	kinds, ids, payloads := make([]string, n), make([]string, n), make([]string, n)
	for i := range n {
		a := t.keys[t.random.IntN(len(t.keys))]
		t.versions[a]++
		kinds[i], ids[i], payloads[i] = a.kind, a.id, payload(t.versions[a], t.size())
	}
	idColumn, idValue := "id, ", "gen_random_uuid(), "
	if t.load.config.DefaultIDs {
		idColumn, idValue = "", ""
	}
	insert := `INSERT INTO outbox (` + idColumn + `aggregatetype, aggregateid, type, payload)
		SELECT ` + idValue + `aggregatetype, aggregateid, 'Changed', payload::jsonb
		FROM unnest($1::text[], $2::text[], $3::text[]) WITH ORDINALITY r (aggregatetype, aggregateid, payload, n)
		ORDER BY n`
	if t.load.config.DeleteRows {
		return insertAndDelete(ctx, tx, insert, kinds, ids, payloads)
	}
	if _, err := tx.Exec(ctx, insert, kinds, ids, payloads); err != nil {
		return fmt.Errorf("insert %d rows: %w", n, err)
	}
	return nil
}

// insertAndDelete runs the INSERT, and then deletes its rows by their ids, which must be UUIDs.
func insertAndDelete(ctx context.Context, tx pgx.Tx, insert string, kinds, keys, payloads []string) error {
	var ids []string
	err := tx.QueryRow(ctx, `WITH inserted AS (`+insert+` RETURNING id) SELECT array_agg(id::text) FROM inserted`,
		kinds, keys, payloads).Scan(&ids)
	if err == nil {
		_, err = tx.Exec(ctx, `DELETE FROM outbox WHERE id = ANY ($1::text[]::uuid[])`, ids)
	}
	if err != nil {
		return fmt.Errorf("insert and delete %d rows: %w", len(kinds), err)
	}
	return nil
}

// size draws the size of a payload: as many between 100 and 1,000 bytes as between 10,000 and 100,000.
func (t *transaction) size() int {
	c := t.load.config
	if c.LargestPayload <= c.PayloadBytes {
		return c.PayloadBytes
	}
	low, high := math.Log(float64(c.PayloadBytes)), math.Log(float64(c.LargestPayload))
	return int(math.Exp(low + t.random.Float64()*(high-low)))
}

// payload is a JSON document of about size bytes. It is padded with random text, so that compression does not make a load
// look small.
func payload(version int64, size int) string {
	frame := fmt.Sprintf(`", "version": %d}`, version)
	pad := make([]byte, max(0, size-len(`{"pad": "`)-len(frame)))
	rand.Read(pad)
	const letters = "abcdefghijklmnopqrstuvwxyz012345"
	for i, b := range pad {
		pad[i] = letters[b%byte(len(letters))]
	}
	return `{"pad": "` + string(pad) + frame
}
