package setup_test

import (
	"strings"
	"testing"
)

func TestSetupCreatesNoRoleWithTheManualsPassword(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), "")
	if out := d.setUp("-database.password PASSWORD", 2, "placeholder"); strings.Contains(out, "does not exist") {
		t.Errorf("a follow-up error hides the cause:\n%s", out)
	}
	d.await("there is no role", `SELECT WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = current_database())`)
	d.setUp("", 0, "create role")
	d.setUp("-database.password PASSWORD", 0, unchanged) // an existing role keeps its password
}
