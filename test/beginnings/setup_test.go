package beginnings_test

import (
	"os/exec"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/test/beginnings"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// mostAttempts bounds the runs of one setup: each interruption, open transaction and question can cost one.
const mostAttempts = 8

// isSetUp reports whether every existing outbox is set up.
func (r *round) isSetUp() bool { return len(r.operator.setUp) > 0 && !r.operator.joinPending }

func (r *round) setUpFirst() {
	if r.plan.Migration {
		r.migrate()
	} else {
		r.runSetup()
	}
	r.database.tables = r.plan.Tables()
	r.operator.setUp = r.plan.Tables()
}

// setUpJoiningTable follows the manual's steps for a new schema.
func (r *round) setUpJoiningTable() {
	r.avoidUndecodableSlot()
	r.operator.listsJoiningTable = true
	choice := r.operator.choice
	r.runSetup()
	r.operator.setUp = slices.Clone(r.database.tables)
	if r.plan.Join.Listed || r.operator.choice != choice {
		r.stopRelays()
	}
	r.operator.joinPending = false
}

// runSetup repeats -setup until it succeeds.
func (r *round) runSetup() {
	args := []string{"-setup", "-setup.url=" + r.database.url("postgres")}
	for range mostAttempts {
		interruptions := r.interruptions.happened
		p, code := r.runCommand(args...)
		output := p.Stdout() + p.Stderr()
		switch {
		case code == exitSuccess:
			return
		case code == exitConfiguration && asksAboutRows(output) && r.answer(p, output):
		case code == exitConfiguration && p.choice != r.operator.choice && strings.Contains(output, "was not finished"):
			// A relay has begun the snapshot that the operator chose while this setup was running.
		case code == exitConfiguration && strings.Contains(output, "run -setup with -slot.recover"):
			args = append(args, "-slot.recover")
		case code != exitOperator && r.interruptions.happened > interruptions:
		case code == exitTransient && r.plan.Pooler && interruptions > 0 && strings.Contains(output, "cannot log in"):
			r.await("the pooler has recovered from the interruption", r.database.acceptsLogin)
		case strings.Contains(output, "-print-ddl=adopt") && strings.Contains(output, "would overtake"):
			r.numberJoiningTable() // the other advice is to wait for the stream, which may need later steps of the plan
		case strings.Contains(output, "-print-ddl=adopt") && skippingMode.MatchString(output):
			r.answerAboutLargeTable(p, output)
		case code == exitTransient && len(r.application.open) > 0:
			r.commitAll()
		default:
			r.t.Fatalf("%s has exited with code %d:\n%s", p, code, output)
		}
	}
	r.t.Fatalf("-setup has failed %d times", mostAttempts)
}

// answerAboutLargeTable follows the advice for a table whose rows -setup does not number.
func (r *round) answerAboutLargeTable(p *program, advice string) {
	if r.plan.Answer == beginnings.Skip {
		r.answer(p, advice)
		return
	}
	r.numberJoiningTable()
}

func (r *round) numberJoiningTable() {
	script := r.printDDL([]beginnings.Table{beginnings.Joining}, "-print-ddl=adopt", "-mode=polling")
	r.commitAll()
	psql := exec.CommandContext(wait.Context(r.t, *waitTimeout), "psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", r.database.server.DSN(databaseName))
	psql.Stdin = strings.NewReader(script)
	if output, err := psql.CombinedOutput(); err != nil {
		r.t.Fatalf("the script of -print-ddl=adopt has failed: %v\n%s", err, output)
	}
}

// printDDL names the tables, because some forms accept no pattern.
func (r *round) printDDL(tables []beginnings.Table, args ...string) string {
	for {
		interruptions := r.interruptions.happened
		p, code := r.runCommand(append(args, "-table.include.list="+outboxes(tables))...)
		if code == exitSuccess {
			return p.Stdout()
		}
		if r.interruptions.happened == interruptions {
			r.t.Fatalf("%s has exited with code %d:\n%s", p, code, p.Stderr())
		}
	}
}

// check answers a question of -check. Its other findings depend on the parts that are still missing, and are not judged.
func (r *round) check() {
	if !r.kafka.up.Load() { // the check would wait for the broker
		return
	}
	p, code := r.runCommand("-check")
	if output := p.Stdout() + p.Stderr(); code == exitConfiguration && asksAboutRows(output) {
		r.answer(p, output)
	}
}

// migrate runs the printed migration in one transaction, as a migration tool does.
func (r *round) migrate() {
	migration := r.printDDL(r.plan.Tables(), "-print-ddl=migration")
	conn := r.database.connect()
	defer closeConn(conn)
	if len(r.application.open) > 0 { // they can end only if the migration times out
		err := r.database.try(conn, `SET LOCAL lock_timeout = '100ms';`+migration)
		if err == nil {
			return
		}
		if !hasState(err, lockNotAvailable) {
			r.t.Fatalf("the migration has failed: %v", err)
		}
		r.commitAll()
	}
	r.database.execOn(conn, migration)
}

func (r *round) runCommand(args ...string) (_ *program, exitCode int) {
	p := r.launch(commandRole, args...)
	r.await(p.String()+" has ended", func() bool { return !p.Running() })
	return p, r.exitCode(p)
}
