package prune_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// A partition may receive rows before a pass sees it. They are proven only if it cannot have held them outside the table.
func TestRowsOfAnUnseenPartition(t *testing.T) {
	t.Parallel()
	const (
		insert = `INSERT INTO high VALUES (102); `
		detach = `ALTER TABLE outbox DETACH PARTITION high; `
		// A subtransaction has a higher ID than the transaction that created the table.
		subInsert = `SAVEPOINT s; ` + insert + `RELEASE s; `
	)
	r := started(t, pgtest.NewDB(t), rangeDDL)
	for name, tt := range map[string]struct {
		transactions []string
		kept         string
	}{
		"created as a partition":  {[]string{highDDL, insert}, ""},
		"written by its creator":  {[]string{`BEGIN; ` + highDDL + insert + `COMMIT`}, "102"},
		"attached":                {[]string{strayDDL, insert, attach}, "102"},
		"attached by its creator": {[]string{`BEGIN; ` + strayDDL + subInsert + attach + `; COMMIT`}, "102"},
		"detach rolled back":      {[]string{`BEGIN; ` + strayDDL + subInsert + attach + `; COMMIT`, `BEGIN; ` + detach + `ROLLBACK`}, "102"},
		"detached for a while":    {[]string{highDDL, detach, insert, attach}, "102"},
		"detached by its creator": {[]string{`BEGIN; ` + highDDL + detach + subInsert + attach + `; COMMIT`}, "102"},
		"unlogged for a while":    {[]string{highDDL, `ALTER TABLE high SET UNLOGGED`, insert, `ALTER TABLE high SET LOGGED`}, "102"},
		"renamed for a while":     {[]string{highDDL, `ALTER TABLE high RENAME TO away`, `INSERT INTO away VALUES (102)`, `ALTER TABLE away RENAME TO high`}, "102"},
		"created below an attached one": {[]string{
			`CREATE TABLE high (LIKE outbox) PARTITION BY RANGE (id)`, `CREATE TABLE leaf PARTITION OF high DEFAULT`, insert, attach,
		}, "102"},
	} {
		for _, sql := range tt.transactions {
			r.exec(sql)
		}
		r.mustPass()
		if got := r.ids(); got != tt.kept {
			t.Errorf("%s: rows %q are left, want %q", name, got, tt.kept)
		}
		r.exec(`DROP TABLE high`)
	}
}
