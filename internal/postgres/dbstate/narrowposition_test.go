package dbstate_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestPositionRunsOutAfterHalfOfItsRange(t *testing.T) {
	t.Parallel()
	conn := pgtest.NewDB(t).Connect(t)
	for name, test := range map[string]struct {
		column, change  string
		last            int64
		warns, rewrites bool
	}{
		"serial at half":      {column: "serial", last: 1<<30 - 1},
		"serial past half":    {column: "serial", last: 1 << 30, warns: true, rewrites: true},
		"identity":            {column: "int GENERATED ALWAYS AS IDENTITY", last: 1<<31 - 1, warns: true, rewrites: true},
		"bigint":              {column: "bigserial", last: 1<<63 - 10},
		"wide column":         {column: "serial", change: `ALTER TABLE outbox ALTER position TYPE bigint`, last: 1 << 30, warns: true},
		"wide sequence":       {column: "serial", change: `ALTER SEQUENCE outbox_position_seq AS bigint`, last: 1 << 30, warns: true, rewrites: true},
		"unused high range":   {column: "bigint GENERATED ALWAYS AS IDENTITY (MINVALUE 1000 MAXVALUE 1999)", last: 1499},
		"used high range":     {column: "bigint GENERATED ALWAYS AS IDENTITY (MINVALUE 1000 MAXVALUE 1999)", last: 1500, warns: true},
		"sequence with limit": {column: "bigserial", change: `ALTER SEQUENCE outbox_position_seq MAXVALUE 1000 CYCLE`, last: 501, warns: true},
	} {
		exec(t, conn, fmt.Sprintf(`DROP TABLE IF EXISTS outbox; CREATE TABLE outbox (position %s); %s; SELECT setval('outbox_position_seq', %d)`,
			test.column, test.change, test.last))
		selection := dbstate.Selection{Selected: []dbstate.RankedTable{{OID: describeAll(t, conn)["outbox"].OID}}}
		problems, err := selection.PositionsRunningOut(t.Context(), conn, "position")
		if err != nil || (len(problems) > 0) != test.warns {
			t.Fatalf("%s: got %v, %v", name, problems, err)
		}
		for _, problem := range problems {
			advice := repair.Explain(problem)
			if strings.Contains(advice.Cause, "rewrites the table") != test.rewrites {
				t.Errorf("%s: the warning is wrong about a rewrite: %v", name, problem)
			}
			exec(t, conn, advice.Repair)
			exec(t, conn, `SELECT setval('outbox_position_seq', 1::int8 << 62); INSERT INTO outbox DEFAULT VALUES`)
		}
	}
}
