package replication_test

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestPinSQLLastsForOneTransaction(t *testing.T) {
	t.Parallel()
	const (
		settingsSQL = `SELECT current_setting('TimeZone') || ' ' || current_setting('work_mem')`
		own         = "Asia/Tokyo 5MB"
		pinned      = "UTC 7MB"
	)
	ctx, conn := pgtest.Bounded(t), pgtest.NewDB(t).Connect(t)
	if _, err := conn.Exec(ctx, `SET TimeZone = 'Asia/Tokyo'; SET work_mem = '5MB'`); err != nil {
		t.Fatal(err)
	}
	var inside, after string
	err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, replication.PinSQL(map[string]string{"work_mem": "7MB"})); err != nil {
			return err
		}
		return tx.QueryRow(ctx, settingsSQL).Scan(&inside)
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := conn.QueryRow(ctx, settingsSQL).Scan(&after); err != nil {
		t.Fatal(err)
	}
	if inside != pinned || after != own {
		t.Errorf("the settings are %q in the transaction and %q after it, want %q and %q", inside, after, pinned, own)
	}
}
