package compat_test

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/debezium"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// TestMigrationGuide runs the commands of docs/migrating-from-debezium.md against each kind of connector, while
// applications write. Every committed row must arrive, in order.
func TestMigrationGuide(t *testing.T) {
	t.Parallel()
	need.FullSuite(t, "Debezium")
	for _, test := range []struct {
		version, plugin string
		advice          string // the option that the audit recommends
	}{
		{debezium.Version(), "pgoutput", ""},
		{debezium.OldVersion, "pgoutput", "-debezium.compatibility 3.1"},
		{debezium.OldVersion, "decoderbufs", "-debezium.compatibility 3.1"},
	} {
		t.Run(test.version+" "+test.plugin, func(t *testing.T) {
			const rows = 200 // in each phase
			m := newMigration(t, "all_tables")
			m.needPlugin(t, test.plugin)
			m.config.Old = test.version == debezium.OldVersion
			m.connector.Config["plugin.name"] = test.plugin
			m.startDebezium(t)
			stopLoad := m.write(t)
			m.awaitRows(t, rows)

			var options string
			if test.plugin != "pgoutput" {
				options = guideCommand(t, "-slot.name debezium")
			}
			const relayCommand = "outbox-relay " + takeoverArguments
			m.runGuide(t, relayCommand+" -config.print", options)
			audit := m.runGuide(t, relayCommand+" -verify", options)
			if advice := compatibilityOption.FindString(audit); advice != test.advice || strings.Contains(audit, "-resend") {
				t.Fatalf("the audit recommends %q, want %q and no resend:\n%s", advice, test.advice, audit)
			}
			if test.plugin != "pgoutput" {
				options = m.createSecondSlot(t)
			}
			options += " " + cmp.Or(test.advice, "-debezium.compatibility 3.8")
			m.createProgressTable(t, options)
			m.runGuide(t, relayCommand+" -check", options+" -web.listen-address 127.0.0.1:0")

			m.runGuide(t, "curl -s -X PUT http://connect:8083/connectors/outbox/stop", "--fail")
			m.awaitGuideQuery(t, "SELECT active", false)
			if err := m.load.WaitRows(m.ctx, m.load.Rows()+rows); err != nil { // neither program runs
				t.Fatal(err)
			}
			relay := m.startRelay(t, strings.Fields(options)...)
			m.awaitRows(t, rows)
			m.runGuide(t, relayCommand+" -verify", options)
			if test.plugin != "pgoutput" {
				m.db.Exec(t, guideCommand(t, "SELECT pg_drop_replication_slot"))
			}

			stopLoad()
			m.awaitAll(t)
			m.stopRelay(t, relay)
			committed := m.committed(t)
			report := judge.Judge(committed, m.ledger.consumer.Records())
			if err := report.AtLeastOnce(); err != nil {
				t.Error(err)
			}
			t.Logf("%d rows; %d were sent twice", len(committed), report.Repeats())
		})
	}
}

var compatibilityOption = regexp.MustCompile(`-debezium\.compatibility \d\.\d`)

func (m *migration) needPlugin(t *testing.T, plugin string) {
	t.Helper()
	if _, err := m.conn.Exec(m.ctx, "LOAD '"+plugin+"'"); err != nil {
		need.Missing(t, "install postgresql-%d-%s: %v", m.db.Server.Major(), plugin, err)
	}
	// Current minor releases accept only the plugins in this parameter, and older ones do not have it.
	const allowed = `SELECT setting FROM pg_settings WHERE name = 'output_plugin_libraries'`
	if len(pgtest.Lines(t, m.db, allowed)) == 0 {
		return
	}
	m.db.Exec(t, `ALTER SYSTEM SET output_plugin_libraries = pgoutput, test_decoding, decoderbufs`)
	m.db.Exec(t, `SELECT pg_reload_conf()`)
	wait.Until(t, time.Minute, "the server allows "+plugin, func(context.Context) error {
		if setting := pgtest.Lines(t, m.db, allowed)[0]; !strings.Contains(setting, plugin) {
			return errors.New(setting)
		}
		return nil
	})
}

// createSecondSlot follows "A connector that uses decoderbufs", and returns the options for the new slot.
func (m *migration) createSecondSlot(t *testing.T) (options string) {
	t.Helper()
	m.db.Exec(t, guideCommand(t, "CREATE PUBLICATION"))
	m.db.Exec(t, guideCommand(t, "SELECT pg_create_logical_replication_slot"))
	m.awaitGuideQuery(t, "SELECT d.confirmed_flush_lsn", true)
	return guideCommand(t, "-slot.name outbox_relay")
}

// setupCommand begins each of the guide's commands that run the setup.
const setupCommand = `OUTBOX_RELAY_SETUP_URL="$ADMIN_URL" outbox-relay `

// createProgressTable follows the step of "Prepare" that runs the setup beside the connector.
func (m *migration) createProgressTable(t *testing.T, options string) {
	t.Helper()
	if m.deleteRows {
		options += " -slot.recover=false"
	}
	m.runGuide(t, setupCommand+takeoverArguments, options)
}

// runGuide runs the guide's command that starts with a prefix, which must succeed, and returns its output.
func (m *migration) runGuide(t *testing.T, prefix, options string) string {
	t.Helper()
	command := strings.ReplaceAll(guideCommand(t, prefix), "connect:8083", m.worker.Addr()) + " " + options
	output, err := m.shell(m.ctx, t, command)
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, output)
	}
	return output
}

func (m *migration) awaitGuideQuery(t *testing.T, prefix string, want bool) {
	t.Helper()
	query := guideCommand(t, prefix)
	err := wait.Poll(m.ctx, 50*time.Millisecond, func(ctx context.Context) error {
		var got bool
		if err := m.conn.QueryRow(ctx, query).Scan(&got); err != nil || got == want {
			return err
		}
		return errors.New("the result has not changed")
	})
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
}
