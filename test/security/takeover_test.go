package security_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// newTakeover returns a database as a connector with a read-only role has left it, that role, and the relay's arguments.
func newTakeover(t *testing.T) (db *pgtest.DB, role string, args []string) {
	t.Helper()
	db, role = pgtest.NewDB(t), unique("connector_")
	db.Exec(t, schema.DDL+"; CREATE PUBLICATION outbox_relay FOR TABLE outbox WITH (publish = 'insert')")
	db.Exec(t, fmt.Sprintf("CREATE ROLE %[1]s LOGIN REPLICATION; GRANT SELECT ON outbox TO %[1]s", role))
	db.Exec(t, "SELECT pg_create_logical_replication_slot($1, 'pgoutput')", db.Name)
	bootstrap, _ := kafkatest.NewFake(t, 1, []string{topic})
	return db, role, []string{
		"-config", connectorFile(t, "transforms.outbox.table.op.invalid.behavior=fatal"),
		"-database.url", strings.Replace(db.DSN, "postgres@", role+"@", 1), "-slot.name", db.Name, "-bootstrap.servers", bootstrap,
	}
}

func TestSetupWithAConnectorsFileGrantsNothingForThePruner(t *testing.T) {
	t.Parallel()
	db, role, args := newTakeover(t)
	proctest.Launch(t, procs.Config{Args: append(args, "-setup"), Env: []string{"OUTBOX_RELAY_SETUP_URL=" + db.DSN}}).MustEnd(t, 0)
	var deletes, readsStatistics, hasPrunerTable bool
	err := db.Connect(t).QueryRow(t.Context(), `SELECT has_table_privilege($1::name, 'outbox', 'DELETE'), pg_has_role($1::name, 'pg_read_all_stats', 'MEMBER'),
		to_regclass('outbox_pruner') IS NOT NULL`, role).Scan(&deletes, &readsStatistics, &hasPrunerTable)
	if err != nil || deletes || readsStatistics || hasPrunerTable {
		t.Errorf("DELETE: %t, pg_read_all_stats: %t, the pruner's table: %t, %v", deletes, readsStatistics, hasPrunerTable, err)
	}
	check(t, 0, "", nil, args...)
}

func TestCheckPrintsTheSQLForTheProgressTableAlone(t *testing.T) {
	t.Parallel()
	db, _, args := newTakeover(t)
	_, finding, found := strings.Cut(check(t, exitConfig, "-setup", nil, args...), "postgresql.progress_sql")
	finding, _, _ = strings.Cut(finding, "\n")
	_, sql, _ := strings.Cut(finding, "; repair: ")
	if !found || sql == "" {
		t.Fatalf("the finding is %q", finding)
	}
	db.Exec(t, sql)
	if report := check(t, 0, "", nil, args...); strings.Contains(report, "progress_sql") {
		t.Errorf("the statements are printed again:\n%s", report)
	}
}
