package upgrade_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

var (
	prunedTable   = regexp.MustCompile(`"table":"([\w.]+)"`)
	unprunedTable = regexp.MustCompile(`"level":"warn".*"unpruned_table":"([\w.]+)"`)
)

func loggedTables(pattern *regexp.Regexp, log string) string {
	var tables []string
	for _, match := range pattern.FindAllStringSubmatch(log, -1) {
		tables = append(tables, match[1])
	}
	return strings.Join(sortedSet(tables), " ")
}

// chartPruner returns the command of the CronJob for the relay's table.include.list and the pruner's options.
func (d *deployment) chartPruner(t *testing.T, source string, version programs, relayList, options string) procs.Config {
	t.Helper()
	values := "relay: {database.url: 'URL', table.include.list: '" + relayList + "'}\n" +
		"pruner: {enabled: true, options: {slot.name: " + d.slot + ", " + options + "}}"
	return installChart(t, source, strings.ReplaceAll(values, "URL", d.DSN), passwordSecrets(true)).pruner(t, version)
}

func dryRun(t *testing.T, pruner procs.Config) string {
	t.Helper()
	return rawOutput(t, pruner.Path, pruner.Env, append(pruner.Args, "-dry-run", "-confirm.timeout=1s")...)
}

const ownDatabaseURL = "database.url: 'URL', "

// Where values can be read in two ways, the chart follows the one that deletes less.
func TestHelmValuesKeepTheirPrunedTables(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.createPrunerState(t)
	d.Exec(t, `CREATE TABLE audit (LIKE outbox INCLUDING ALL); CREATE TABLE inbox (id uuid, processed_at timestamptz);
		CREATE PUBLICATION outbox_relay FOR TABLE outbox, audit WITH (publish = 'insert')`)
	d.Exec(t, `SELECT pg_create_logical_replication_slot($1, 'pgoutput')`, d.slot)
	const both, own = "public.outbox,public.audit", ownDatabaseURL
	for name, test := range map[string]struct {
		relay   string // its table.include.list
		options string
		want    string
		warned  string
	}{
		"a table of the relay only":         {both, own, "public.outbox", "public.audit"},
		"a regular expression":              {`public\..*`, own, "public.outbox", "public.audit"},
		"other tables than the relay's":     {"public.audit", own, "public.outbox", "public.audit"},
		"a null list":                       {both, own + "table.include.list: null", "public.outbox", "public.audit"},
		"an inbox only":                     {both, own + "table.include.list: null, inbox.table: public.inbox", "public.inbox", ""},
		"an inbox too":                      {both, own + "inbox.table: public.inbox", "public.inbox public.outbox", "public.audit"},
		"the default":                       {"public.outbox", "", "public.outbox", ""},
		"the relay's other table":           {"public.audit", "", "public.audit", ""},
		"an explicit list":                  {both, "table.include.list: '" + both + "'", "public.audit public.outbox", ""},
		"a narrower explicit list":          {both, "table.include.list: public.outbox", "public.outbox", ""},
		"a conflict with one role":          {both, "", "public.outbox", "public.audit"},
		"a conflict with a Java expression": {`(?!x)public\..*`, "", "public.outbox", "public.audit"},
	} {
		forPreviousAndCurrent(t, name, func(t *testing.T, source string, version programs) {
			pruner := d.chartPruner(t, source, version, test.relay, test.options)
			out := dryRun(t, pruner)
			if got := loggedTables(prunedTable, out); got != test.want {
				t.Errorf("the pruner works on %q, want %q\n%s", got, test.want, out)
			}
			if got := loggedTables(unprunedTable, out); got != test.warned {
				t.Errorf("the pruner warns about %q, want %q\n%s", got, test.warned, out)
			}
			report := rawOutput(t, pruner.Path, pruner.Env, append(pruner.Args, "-check")...)
			if strings.Contains(report, "table public.audit is never pruned") != (test.warned != "") {
				t.Errorf("-check should warn about %q:\n%s", test.warned, report)
			}
		})
	}
}

func TestHelmValuesPruneTheRelaysTablesWithoutTheDefaultOutbox(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.createPrunerState(t)
	d.Exec(t, `CREATE SCHEMA t1; CREATE SCHEMA t2; CREATE TABLE t2.outbox (LIKE outbox INCLUDING ALL); ALTER TABLE outbox SET SCHEMA t1;
		CREATE PUBLICATION outbox_relay FOR TABLE t1.outbox, t2.outbox WITH (publish = 'insert')`)
	d.Exec(t, `SELECT pg_create_logical_replication_slot($1, 'pgoutput')`, d.slot)
	const tenants, pattern, missing = "t1.outbox t2.outbox", `.*\.outbox`, "table public.outbox does not exist"
	for name, test := range map[string]struct {
		relay   string
		options string
		want    string // empty if the pruner must fail
	}{
		"a pattern":          {pattern, "", tenants},
		"the pruner's URL":   {"t1.outbox,t2.outbox", ownDatabaseURL, tenants},
		"an excluded tenant": {pattern, "schema.exclude.list: t2", "t1.outbox"},
		// Here the table has been dropped or renamed, which must not expose others to deletion.
		"the user's own list":    {pattern, "table.include.list: public.outbox", ""},
		"the relay names it too": {"public.outbox,t1.outbox", "", ""},
	} {
		forPreviousAndCurrent(t, name, func(t *testing.T, source string, version programs) {
			out := dryRun(t, d.chartPruner(t, source, version, test.relay, test.options))
			if got := loggedTables(prunedTable, out); got != test.want || strings.Contains(out, missing) != (test.want == "") {
				t.Errorf("the pruner works on %q, want %q\n%s", got, test.want, out)
			}
		})
	}
}
