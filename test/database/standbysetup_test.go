package database_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestSlotRecoveryIsNeitherAdvisedNorSetUpOnStandby(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{Major: pgtest.MajorSince(t, 16)})
	r := newRigOn(t, server, `DROP TABLE outbox_relay`, outboxTable, `CREATE PUBLICATION outbox_relay FOR TABLE outbox`, `CREATE ROLE relay LOGIN REPLICATION`)
	standby := standbyOf(t, server, map[string]string{"hot_standby_feedback": "on"})
	for _, login := range []struct{ role, target string }{{"absent", "standby"}, {"relay", "prefer-standby"}, {"relay", "standby"}} {
		r.dsn = strings.Replace(standby.DSN(r.db.Name), "postgres@", login.role+"@", 1) + "&target_session_attrs=" + login.target
		for _, option := range []string{"-slot.recover", "-mode=polling"} {
			r.launch(t, option, "-setup", "-setup.url", r.db.DSN).MustEnd(t, exitConfig, "standby server")
		}
	}
	if scalar[bool](t, r.db.DSN, `SELECT to_regclass('outbox_relay') IS NOT NULL OR to_regrole('absent') IS NOT NULL
		OR EXISTS (SELECT FROM pg_attribute WHERE attrelid = 'outbox'::regclass AND attname = 'position')`) {
		t.Error("-setup changed the database before it failed")
	}

	check := r.launch(t, "-slot.create", "-check")
	check.MustEnd(t, 0, "postgresql.standby")
	if strings.Contains(check.Stdout(), "-setup") {
		t.Errorf("-check advises the setup:\n%s", check.Stdout())
	}
	r.launch(t, "-slot.create", "-setup", "-setup.url", r.db.DSN).MustEnd(t, 0, "cannot store its progress")
}
