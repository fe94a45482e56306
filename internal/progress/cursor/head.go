package cursor

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// Head is a table's highest row at some moment. If the sequence is set back afterwards and catches
// up unnoticed, it repeats this position or a higher one. That row may commit long after the
// anchor has moved on, so a Head is kept until the writers of its time have ended.
type Head struct {
	Position int64   `json:"position"`
	Seen     Horizon `json:"seen"`
}

// Head returns the head of an observation that was made with c.
func (o *Observation) Head(c *Cursor) Head {
	h := Head{Position: o.Highest, Seen: o.Now}
	if c.Anchor != nil {
		h.Position = max(h.Position, c.Anchor.Position)
	}
	return h
}

const (
	// maxAboveHead bounds the rows that CheckHead examines.
	maxAboveHead = 1_000_000
	// belowHead is how many earlier positions it includes, because the transactions that reused
	// the head's own position and the later ones may have been rolled back.
	belowHead = 1000
)

// CheckHead returns a Mixed reset if a position near or above the head has gained a second row.
// It stops at done, because unread rows will be sent in any case. The zero Head checks nothing.
func (t *Table) CheckHead(ctx context.Context, conn *pgx.Conn, h Head, done int64) (*Reset, error) {
	if h.Seen.Next == 0 {
		return nil, nil
	}
	var shared int64
	// Below the head, rows may share a position since an earlier repair. A table rewrite makes all of them recent.
	err := conn.QueryRow(ctx, t.SQL(`SELECT coalesce(min(at), 0) FROM (SELECT at FROM (
			SELECT $position AS at, $recent AS recent FROM $outbox
			WHERE $position BETWEEN $4::int8 AND $3::int8 ORDER BY 1 LIMIT $2::int8) newest
		GROUP BY at HAVING count(*) > 1 AND (at > $1::int8 OR bool_or(recent) AND (at = $1::int8 OR NOT bool_and(recent)))) shared`,
		"$recent", h.Seen.newerSQL()), h.Position, maxAboveHead, max(done, h.Position), max(h.Position-belowHead, 1)).Scan(&shared)
	if err != nil {
		return nil, fmt.Errorf("check the positions of %s: %w", t.Name, err)
	}
	return t.sharedReset(shared), nil
}
