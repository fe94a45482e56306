package dbstate

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// Sequence is a sequence with its quoted name.
type Sequence struct {
	OID  uint32
	Name string
}

// DefaultSequences returns the sequences that the column defaults of each table draw from. A role
// that inserts needs USAGE on them.
func DefaultSequences(ctx context.Context, conn *pgx.Conn, tables []uint32) (map[uint32][]Sequence, error) {
	sequences := map[uint32][]Sequence{}
	var table uint32
	var s Sequence
	err := On(conn)(ctx, []any{&table, &s.OID, &s.Name}, func() error {
		sequences[table] = append(sequences[table], s)
		return nil
	}, `SELECT f.adrelid, q.seqrelid, `+qualifiedSQL("q.seqrelid")+` FROM pg_catalog.pg_attrdef f
			JOIN pg_catalog.pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = f.oid AND d.refclassid = 'pg_class'::regclass
			JOIN pg_catalog.pg_sequence q ON q.seqrelid = d.refobjid
		WHERE f.adrelid = ANY ($1::oid[]) ORDER BY f.adnum`, tables)
	if err != nil {
		return nil, fmt.Errorf("look up the sequences of the column defaults: %w", err)
	}
	return sequences, nil
}
