package pgsession_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/pooler"
)

func TestPoolerWithTheBackendsPIDIsNotDirect(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	pooled := pooler.Proxy{CollidingPID: true}.Start(t, db.Server)(db.Name)
	// The server truncates a name, and replaces what is not ASCII.
	for _, application := range []string{"relay@host", "", `größe 'a' \b`, strings.Repeat("long", 20)} {
		if !pgsession.Direct(connect(t, db.DSN, application).PgConn()) {
			t.Errorf("%q: a direct connection counts as pooled", application)
		}
		if pgsession.Direct(connect(t, pooled, application).PgConn()) {
			t.Errorf("%q: a pooled connection counts as direct", application)
		}
	}
}

func TestLinuxSettingsAreNotSentToOtherSystems(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `ALTER FUNCTION pg_catalog.version RENAME TO real_version;
		CREATE FUNCTION pg_catalog.version() RETURNS text LANGUAGE sql AS $$SELECT 'PostgreSQL on amd64-portbld-freebsd14.1'$$`)
	var set string
	must(t, connect(t, db.DSN, "relay").QueryRow(t.Context(), `SELECT string_agg(name, ' ' ORDER BY name) FROM pg_settings
		WHERE source = 'session' AND name IN ('tcp_user_timeout', 'client_connection_check_interval', 'tcp_keepalives_idle')`).Scan(&set))
	if set != "tcp_keepalives_idle" {
		t.Errorf("the session has set %s", set)
	}
}
