package setup_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const (
	orderOption      = "snapshot.order.by"
	unorderedWarning = "rows without a known order"
	cannotJudge      = "may go unnoticed"
)

var advisedOrder = regexp.MustCompile(`-snapshot\.order\.by (COLUMNS|'[^']*COLUMNS')`)

// modes are the ways in which a first start reads the existing rows.
var modes = map[string]string{"polling": " -mode polling", "slot recovery": " -slot.recover", "slot": " -slot.recover=false"}

// newBacklog returns an outbox with the events 1 to 3 of one key. An UPDATE has moved the first to the end of the storage order.
func newBacklog(t *testing.T, options string) *rig {
	t.Helper()
	r := newRig(t, `CREATE TABLE outbox (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), n bigserial, `+columns+`)`)
	r.insert("outbox", 1, 3)
	r.exec(`UPDATE outbox SET payload = payload WHERE payload = '1'`)
	r.command += options
	return r
}

// setUpAsAdmin runs the setup, which does its work and then asks what is to become of the backlog.
func (r *rig) setUpAsAdmin() (output string) {
	r.t.Helper()
	return r.mustShell(`OUTBOX_RELAY_SETUP_URL="$ADMIN_URL" ` + r.command + " -setup; [ $? = 2 ]")
}

// takeSnapshot runs the relay until a snapshot is complete, and returns its log.
func (r *rig) takeSnapshot(options string) (log string) {
	r.t.Helper()
	words := strings.Split(strings.TrimSpace(r.mustShell(`printf '%s\n' `+r.command+" "+options)), "\n")
	relay := proctest.Launch(r.t, procs.Config{Args: words[1:]})
	if _, err := relay.WaitLog(wait.Context(r.t, timeout), 0, procs.Contains("snapshot complete")); err != nil {
		r.t.Fatal(err)
	}
	relay.Stop(r.t)
	return relay.Stderr()
}

// followOrderAdvice returns the advised option, with the column that sorts the backlog.
func followOrderAdvice(t *testing.T, output string) string {
	t.Helper()
	option := advisedOrder.FindString(output)
	if option == "" {
		t.Fatalf("no order is advised:\n%s", output)
	}
	return strings.Replace(option, "COLUMNS", "n", 1)
}

func requireWithout(t *testing.T, phrase, output string) {
	t.Helper()
	if strings.Contains(output, phrase) {
		t.Errorf("want no %q in:\n%s", phrase, output)
	}
}

func TestAdvisedSnapshotKeepsTheOrder(t *testing.T) {
	t.Parallel()
	for name, mode := range modes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newBacklog(t, mode)
			followOrderAdvice(t, r.mustShell(r.command+" -print-ddl=migration | grep '^--'"))
			order := followOrderAdvice(t, r.setUpAsAdmin())
			for _, f := range r.check(r.command, 2).Checks {
				if advice := f.Message + f.Repair + f.Then; strings.Contains(advice, "-snapshot.mode initial") && !strings.Contains(advice, orderOption) {
					t.Errorf("-check advises a snapshot without an order: %s", advice)
				}
			}
			requireWithout(t, unorderedWarning, r.takeSnapshot("-snapshot.mode initial "+order))
			r.awaitEvents(1, 3)
			requireWithout(t, cannotJudge, r.mustShell(r.command+" -verify true "+order))
		})
	}
}

func TestUnorderedSnapshotIsAnnounced(t *testing.T) {
	t.Parallel()
	for name, mode := range modes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newBacklog(t, mode)
			r.setUpAsAdmin()
			log := r.takeSnapshot("-snapshot.mode initial")
			if warnings := strings.Count(log, unorderedWarning); warnings != 1 || !strings.Contains(log, orderOption) {
				t.Errorf("want one warning that names the option, got %d:\n%s", warnings, log)
			}
			// Kafka has 2, 3, 1. The transaction ids agree with that, so even the right order proves nothing.
			for _, order := range []string{"", "-snapshot.order.by n", "-snapshot.order.by aggregateid"} {
				if report := r.mustShell(r.command + " -verify true " + order); !strings.Contains(report, cannotJudge) {
					t.Errorf("-verify true %s does not say that it cannot judge the order:\n%s", order, report)
				}
			}
		})
	}
}

func TestRowsWithPositionsNeedNoOrder(t *testing.T) {
	t.Parallel()
	for name, mode := range modes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newBacklog(t, mode+" -table.field.position n")
			requireWithout(t, orderOption, r.mustShell(r.command+" -print-ddl=migration | grep '^--'"))
			requireWithout(t, orderOption, r.setUpAsAdmin())
			requireWithout(t, orderOption, r.mustShell(r.command+" -check; [ $? = 2 ]"))
			requireWithout(t, orderOption, r.takeSnapshot("-snapshot.mode initial"))
			r.awaitEvents(1, 3)
			requireWithout(t, cannotJudge, r.mustShell(r.command+" -verify true"))
		})
	}
}

func TestAdviceForALostSlotNamesTheOrder(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change    string
		unordered bool
	}{
		"no position column": {change: `SELECT`, unordered: true},
		"rows older than their position": {
			change:    `ALTER TABLE outbox ADD position bigserial; UPDATE outbox SET position = 0; UPDATE outbox SET position = 0 WHERE n = 1`,
			unordered: true,
		},
		"rows with positions": {change: `ALTER TABLE outbox RENAME n TO position`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newBacklog(t, " -slot.recover=false")
			r.exec(test.change)
			r.setUpAsAdmin()
			r.start(r.command + leaveExistingRows).Stop(t)
			(&deployment{rig: r}).dropSlot()

			var order string
			for _, command := range []string{r.command + " -check", r.command + " -web.listen-address 127.0.0.1:0"} {
				advice := strings.ReplaceAll(r.mustShell(command+" || [ $? = 3 ]"), `\"`, `"`)
				if test.unordered {
					order = followOrderAdvice(t, advice)
				} else {
					requireWithout(t, orderOption, advice)
				}
			}
			requireWithout(t, unorderedWarning, r.takeSnapshot("-snapshot.mode when_needed "+order))
			r.awaitEvents(1, 3)
		})
	}
}

func TestAdvisedResendKeepsTheOrder(t *testing.T) {
	t.Parallel()
	// Only the position sorts these two rows, because n is reversed, as created_at is for overlapping transactions.
	const newerRows = `INSERT INTO outbox (n, payload) VALUES (5, '4'), (4, '5')`
	for name, test := range map[string]struct {
		change string
		events int
	}{
		"no position column": {change: `SELECT`, events: 3},
		"rows older than their position": {
			change: `ALTER TABLE outbox ADD position bigserial; UPDATE outbox SET position = 0; UPDATE outbox SET position = 0 WHERE n = 1; ` + newerRows,
			events: 5,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newBacklog(t, " -slot.recover=false")
			r.exec(test.change)
			r.setUpAsAdmin()
			r.start(r.command + leaveExistingRows).Stop(t)

			resend := r.command + " -resend true "
			preview := r.mustShell(resend + "|| [ $? = 2 ]") // without a terminal, it stops after the preview
			r.mustShell(resend + "-resend.confirm " + followOrderAdvice(t, preview))
			r.awaitEvents(1, test.events)
		})
	}
}
