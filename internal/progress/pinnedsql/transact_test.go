package pinnedsql

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// inEachTransaction runs a statement in each kind of transaction that reads an outbox or stores progress.
func inEachTransaction(ctx context.Context, conn *pgx.Conn, sql string) map[string]error {
	run := func(ctx context.Context) error {
		_, err := conn.Exec(ctx, sql)
		return err
	}
	return map[string]error{
		"Pinned":         Pinned(ctx, conn, run),
		"Transact":       Transact(ctx, conn, Statement{SQL: sql}),
		"OnTable":        OnTable(ctx, conn, run),
		"AwaitingCommit": AwaitingCommit(ctx, conn, 0, run),
	}
}

// Polling sends rows after its own commit, which must prove that a crash or a failover keeps them.
func TestCommitIsSynchronousWhateverTheSessionsDefault(t *testing.T) {
	t.Parallel()
	conn := pgtest.NewDB(t).Connect(t)
	const setup = `SET synchronous_commit = off;
		CREATE TABLE commits (level text CONSTRAINT waits_for_standby CHECK (level NOT IN ('off', 'local', 'remote_write')))`
	if _, err := conn.Exec(t.Context(), setup); err != nil {
		t.Fatal(err)
	}
	for kind, err := range inEachTransaction(t.Context(), conn, `INSERT INTO commits VALUES (current_setting('synchronous_commit'))`) {
		if err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

// A role can lose BYPASSRLS while the relay runs. The position of a hidden row would then count as unused.
func TestRowSecurityFailsAReadInsteadOfHidingRows(t *testing.T) {
	t.Parallel()
	conn := pgtest.NewDB(t).Connect(t)
	const setup = `CREATE TABLE outbox AS SELECT 1 AS id; ALTER TABLE outbox ENABLE ROW LEVEL SECURITY; SET ROLE pg_read_all_data`
	if _, err := conn.Exec(t.Context(), setup); err != nil {
		t.Fatal(err)
	}
	for kind, err := range inEachTransaction(t.Context(), conn, `SELECT id FROM outbox`) {
		if !strings.Contains(fmt.Sprint(err), "row-level security") {
			t.Errorf("%s: got %v, want an error about row-level security", kind, err)
		}
	}
}

// Polling would otherwise send the rest of a batch without the row that it could not read.
func TestErrorOfOneRowFailsTheWholeRead(t *testing.T) {
	t.Parallel()
	unreadable := errors.New("unreadable row")
	read := Statement{SQL: `SELECT generate_series(1, 3)`, Row: func(values [][]byte) error {
		if string(values[0]) == "2" {
			return unreadable
		}
		return nil
	}}
	if err := Transact(t.Context(), pgtest.NewDB(t).Connect(t), read); !errors.Is(err, unreadable) {
		t.Errorf("got %v, want the row's error", err)
	}
}
