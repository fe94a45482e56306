package agreement_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const maxRounds = 3

// verify plays the operator, who does only what the programs print.
func (w *world) verify() {
	if !w.empty {
		w.write("postgres")
	}
	promised := false // by an exit code 0 of -setup
	if !w.checkFirst {
		promised = w.firstSetup()
		if w.stop {
			return
		}
	}
	running, prediction, promised := w.reachWorkingRelay(promised)
	// The pruner waits for a checkpoint, so the operator heeds the warnings about slot recovery too.
	for round := 0; len(prediction.unprotected()) > 0 && !promised; round++ {
		if round == maxRounds {
			w.t.Fatalf("slot recovery does not work after %d rounds of repairs", round)
		}
		running.Stop(w.t)
		w.awaitIdleSlot()
		running, prediction, promised = w.reachWorkingRelay(w.repair(prediction.unprotected()))
	}
	// The operator wants rows pruned, and so follows the pruner's advice if -setup has said that they would be kept.
	if promised && strings.Contains(w.printed.String(), "outbox-pruner keeps all rows while slot recovery is off") &&
		strings.Contains(w.check("outbox-pruner", w.prunerArgs()...).output, "run outbox-relay with -slot.recover -setup") {
		running.Stop(w.t)
		w.awaitIdleSlot()
		w.args = append(w.args, "-slot.recover")
		if out, code := w.setup(""); code != 0 {
			w.t.Fatalf("the pruner's advice fails: %s", out)
		}
		w.reachWorkingRelay(promised)
	}
	w.verifyPruner(promised)
	if w.finally != nil {
		w.finally(w)
	}
}

// reachWorkingRelay follows the repairs until a relay has delivered every event. It returns that relay with its
// prediction, and whether the last repair was a -setup that exited with 0.
func (w *world) reachWorkingRelay(promised bool) (*proctest.Relay, report, bool) {
	for round := 0; ; round++ {
		prediction := w.check("outbox-relay", w.args...)
		if w.checkFirst {
			w.expect(prediction.output)
			w.checkFirst = false
		}
		running := w.launch()
		result := w.observe(running, &prediction)
		undecodable := result.code == 3 && prediction.warnsAboutWAL() && strings.Contains(result.cause, "the slot cannot decode them")
		if !undecodable && !bothNames.MatchString(result.cause) {
			w.compare("relay", prediction, result)
		}
		if result.works {
			// A relay that cannot use the progress table notices a moved slot only after the next repair.
			moved := slices.Contains(w.damage, advanceSlot) || slices.Contains(w.damage, recreateSlot)
			blind := slices.ContainsFunc(prediction.unprotected(), func(f finding) bool { return strings.Contains(f.Message, "public.outbox_relay") })
			if promised || !moved || !blind {
				w.verifyDelivery()
			}
			return running, prediction, promised
		}
		switch {
		case promised:
			w.t.Fatalf("-setup exited with 0, but the relay does not work: %s", result.cause)
		case round == maxRounds:
			w.t.Fatalf("the relay does not work after %d rounds of repairs: %s", round, result.cause)
		case running.Running():
			running.Stop(w.t)
		}
		if prediction.ExitCode == 0 {
			promised = w.followRelay(result.cause)
		} else {
			promised = w.repair(prediction.errors())
		}
	}
}

// firstSetup reports whether -setup exits with 0. If it does not, its SQL is executed.
func (w *world) firstSetup() bool {
	before := w.catalog()
	out, code := w.setup(w.admin)
	if code != 0 && code != 2 || w.named && code != w.exit {
		w.t.Fatalf("-setup exits with %d", code)
	}
	if w.refuses && w.catalog() != before {
		w.t.Errorf("-setup changed the database before it refused:\n%s\nbecame:\n%s", before, w.catalog())
	}
	w.expect(out)
	switch {
	case w.stop:
	case isComplete(out, code):
		w.verifySetup()
	case w.repeats:
		w.runPrintedSQL(out)
		fallthrough
	case w.decision != nil:
		if out, code = w.setup(w.admin); code != 0 {
			w.t.Fatalf("after the decision, -setup exits with %d:\n%s", code, out)
		}
		w.verifySetup()
	default:
		w.runPrintedSQL(out)
	}
	return isComplete(out, code)
}

// isComplete reports whether -setup leaves the operator nothing to repair for the relay.
func isComplete(out string, code int) bool { return code == 0 && !strings.Contains(out, unprotected) }

// expect applies a named state's expectations to the output of its first command.
func (w *world) expect(out string) {
	for _, phrase := range w.says {
		if !strings.Contains(out, w.names.Replace(phrase)) {
			w.t.Errorf("the first command does not say %q", phrase)
		}
	}
	for _, phrase := range w.omits {
		if strings.Contains(out, w.names.Replace(phrase)) {
			w.t.Errorf("the first command says %q", phrase)
		}
	}
	if w.quiet && strings.Contains(out, "warning") {
		w.t.Error("an ordinary setup prints a warning")
	}
	if w.t.Failed() {
		w.t.FailNow()
	}
	w.configure(w.decision...)
}

// verifySetup follows an exit code 0.
func (w *world) verifySetup() {
	before := w.catalog()
	out, code := w.setup("")
	if code != 0 || !strings.Contains(out, "nothing was changed") || w.catalog() != before {
		w.t.Fatalf("a second -setup exits with %d, or changes something", code)
	}
	w.heedPrunerWarnings(out)
	w.require(`SELECT has_database_privilege('$app', current_database(), 'CONNECT')`)
	w.write("$app")
}

// heedPrunerWarnings executes the repairs for a pruner that has not run yet, because the operator is about to start one.
func (w *world) heedPrunerWarnings(out string) {
	for round := 0; ; round++ {
		_, warnings, found := strings.Cut(out, "outbox-pruner has not run on this outbox yet")
		if !found {
			return
		}
		if round == maxRounds {
			w.t.Fatalf("-setup warns about the pruner after %d rounds of repairs", round)
		}
		w.runPrintedSQL(warnings)
		out, _ = w.setup("")
	}
}

type finding struct {
	Check   string
	Level   string
	Message string
	Repair  string
	Then    string
}

type report struct {
	ExitCode int `json:"exit_code"`
	Checks   []finding
	output   string
}

func (r *report) errors() []finding { return r.findings("error") }

func (r *report) findings(level string) []finding {
	return slices.DeleteFunc(slices.Clone(r.Checks), func(f finding) bool { return f.Level != level })
}

// sqlStates has the causes that a program reports in PostgreSQL's words, and -check in its own.
var sqlStates = map[string]string{"default_transaction_read_only is on": "SQLSTATE 25006", "replica identity": "SQLSTATE 55000"}

// explains reports whether the text gives the cause of one of the report's errors or, if it has none, of a warning.
func (r *report) explains(text string) bool {
	const significant = 50
	text = strings.NewReplacer(".\n1. ", ". ", ".\n", ". ").Replace(text) // a finding's message is one line
	problems := r.errors()
	if r.ExitCode == 0 {
		problems = r.findings("warning")
	}
	return slices.ContainsFunc(problems, func(f finding) bool {
		cause := strings.TrimPrefix(strings.TrimPrefix(f.Message, keepsPolling), unprotected)
		for phrase, sqlState := range sqlStates {
			if strings.Contains(cause, phrase) && strings.Contains(text, sqlState) {
				return true
			}
		}
		return strings.Contains(text, cause[:min(len(cause), significant)])
	})
}

// warnsAboutWAL reports a failure that -check can only warn about. Whether rows were written
// while the publication was missing shows only when the slot is read.
func (r *report) warnsAboutWAL() bool {
	return r.ExitCode == 0 && strings.Contains(r.output, "the relay will exit with code 3 at the first of them")
}

const unprotected = "the relay would stream, but is not protected against a lost or replaced slot: "

// unprotected returns the warnings that the relay cannot record its progress.
func (r *report) unprotected() []finding {
	return slices.DeleteFunc(r.findings("warning"), func(f finding) bool { return !strings.HasPrefix(f.Message, unprotected) })
}

// keepsPolling begins the one kind of error with which the relay delivers: it cannot reach the mode that was asked for.
const keepsPolling = "the relay would keep polling instead of switching to replication: "

func (r *report) keepsPolling() bool {
	return slices.ContainsFunc(r.errors(), func(f finding) bool { return strings.HasPrefix(f.Message, keepsPolling) })
}

func (w *world) check(program string, args ...string) (r report) {
	var code int
	r.output, code = w.run("", slices.Concat([]string{program}, args, []string{"-check", "-check.format", "json"})...)
	if err := json.Unmarshal([]byte(r.output), &r); err != nil || code != r.ExitCode {
		w.t.Fatalf("%s -check exits with %d: %v\n%s", program, code, err, r.output)
	}
	fmt.Fprintf(&w.printed, "%s -check (exit code %d):\n", program, code)
	for _, f := range r.Checks {
		if f.Level != "ok" && !strings.Contains(f.Check, "max_slot_wal_keep_size") && !strings.HasPrefix(f.Check, "kafka.") {
			fmt.Fprintf(&w.printed, "  %+v\n", f)
		}
	}
	return r
}

// outcome is what became of a start.
type outcome struct {
	works bool
	code  int // 0 if the program keeps running
	cause string
}

func (w *world) launch() *proctest.Relay {
	config := procs.Config{Args: w.args, Env: w.env, Dir: w.dir}
	if w.bin != "" {
		config.Path = w.bin + "/outbox-relay"
	}
	return proctest.Launch(w.t, config)
}

// observe waits until the relay exits, is ready and has delivered a new event of each outbox, or
// is held up for a reason that -check has predicted.
func (w *world) observe(running *proctest.Relay, prediction *report) (result outcome) {
	var probes []int
	var addr string
	wait.Until(w.t, timeout, "the relay works or says why not", func(ctx context.Context) (err error) {
		if !running.Running() {
			result.code = running.AwaitEnd(w.t, timeout)
			result.cause = loggedErrors(running.Stderr())
			return nil
		}
		if addr == "" {
			if addr, err = running.WaitAddr(ctx); err != nil {
				return err
			}
		}
		status, body, err := procs.Get(ctx, addr, "/readyz")
		switch result.cause = string(body); {
		case err != nil:
			return err
		case status != http.StatusOK && prediction != nil && prediction.explains(result.cause) && strings.Contains(running.Stderr(), `"message":"streaming"`):
			return nil
		case prediction != nil && prediction.keepsPolling() && strings.Contains(running.Stderr(), `"message":"streaming"`):
			if result.cause = loggedErrors(running.Stderr()); prediction.explains(result.cause) {
				return nil
			}
			return errors.New("it polls, and has not logged the predicted obstacle")
		case status != http.StatusOK && bothNames.MatchString(result.cause):
			return nil
		case status != http.StatusOK:
			return errors.New("it is not ready: " + result.cause)
		case probes == nil:
			probes = w.write("postgres")
		}
		if result.works = w.arrived(probes); !result.works {
			return fmt.Errorf("it is ready, but events %v have not arrived", probes)
		}
		return nil
	})
	for line := range strings.Lines(running.Stderr()) {
		if !strings.Contains(line, `"level":"info"`) {
			w.printed.WriteString("relay: " + line)
		}
	}
	return result
}

// loggedErrors decodes the errors of a JSON log, and keeps its other lines.
func loggedErrors(log string) (text string) {
	for line := range strings.Lines(log) {
		var entry struct{ Error string }
		if json.Unmarshal([]byte(line), &entry) != nil {
			entry.Error = line
		}
		text += entry.Error + "\n"
	}
	return strings.TrimSpace(text)
}

// compare is the second property. A relay that starts but is not ready may do with a warning.
func (w *world) compare(program string, prediction report, result outcome) {
	switch {
	case result.works && prediction.ExitCode != 0, result.code != 0 && result.code != prediction.ExitCode:
		w.t.Fatalf("-check exits with %d, but the %s's outcome is %+v", prediction.ExitCode, program, result)
	case !result.works && !prediction.explains(result.cause):
		w.t.Fatalf("-check gives another cause than the %s: %s", program, result.cause)
	}
}

// thenWithoutRecovery is the step after accepting a readable slot. Without it, the next start would want a recovery again.
var thenWithoutRecovery = regexp.MustCompile(`^start once with (-slot\.recover=false[^;]*);`)

// repair executes the repairs of some findings. It reports whether the last one was a -setup that exited with 0.
func (w *world) repair(findings []finding) (promised bool) {
	var done []string
	for _, f := range findings {
		if w.chooseSnapshotMode(f.Message) {
			done = append(done, leaveExistingRows)
		}
		if f.Repair == "" && strings.Contains(f.Message, "with outbox-relay -setup") { // the pruner does not know the relay's options
			f.Repair = w.setupCommand()
		}
		if f.Repair == "" || slices.Contains(done, f.Repair) {
			continue
		}
		done, promised = append(done, f.Repair), false
		switch {
		case printed.RunsRelay(f.Repair):
			promised = w.runPrintedSetup(f.Repair)
		case strings.HasPrefix(f.Repair, "-"):
			w.args = append(w.args, w.words(f.Repair)...)
		default:
			w.psql(f.Repair)
			if options := thenWithoutRecovery.FindStringSubmatch(f.Then); options != nil {
				w.args = append(w.args, w.words(options[1])...)
			}
		}
	}
	if done == nil {
		w.t.Fatal("-check prints no repair")
	}
	return promised
}

// bothNames is the relay's advice for rows that are already in the slot under a partition's name, which -check cannot see.
var bothNames = regexp.MustCompile(`outbox table (\S+) has rows .* of its partition (\S+), .* restart with both names`)

// followRelay does what /readyz or the relay's last error says, and reports whether that was a -setup that exited with 0.
func (w *world) followRelay(advice string) (promised bool) {
	fmt.Fprintln(&w.printed, "the relay's advice:", advice)
	w.awaitIdleSlot()
	w.runPrintedSQL(advice + "\n")
	if names := bothNames.FindStringSubmatch(advice); names != nil {
		w.args = append(w.args, "-table.include.list", names[1]+","+names[2])
	}
	if step, found := printed.Read(w.t, advice).Choose("once with"); found {
		w.args = append(w.args, printed.Words(w.t, step.All(printed.StartOptions)...)...)
	}
	return strings.Contains(advice, "-setup") && w.runPrintedSetup(w.setupCommand())
}

func (w *world) setupCommand() string {
	return "outbox-relay " + strings.Join(w.args, " ") + ` -setup -setup.url "$ADMIN_URL"`
}

// runPrintedSetup keeps the command's options for the relay, as the operator is told to.
func (w *world) runPrintedSetup(command string) (promised bool) {
	out, code := w.run("", "bash", "-c", command)
	fmt.Fprintf(&w.printed, "%s (exit code %d):\n%s", command, code, out)
	words := w.words(strings.TrimPrefix(command, printed.AsAdministrator))
	w.args = words[1:slices.Index(words, "-setup")]
	if w.chooseSnapshotMode(out) {
		return w.runPrintedSetup(w.setupCommand())
	}
	if isComplete(out, code) {
		w.verifySetup()
	} else {
		w.runPrintedSQL(out)
	}
	return isComplete(out, code)
}

func (w *world) words(command string) []string {
	out, _ := w.run("", "bash", "-c", `printf '%s\n' `+command)
	return strings.Split(strings.TrimSpace(out), "\n")
}

func (w *world) runPrintedSQL(out string) {
	for _, step := range printed.Read(w.t, out).Steps {
		if statements := step.All(printed.Statement); statements != nil {
			w.psql(strings.Join(statements, "\n"))
		}
	}
}

var (
	disclaimer = regexp.MustCompile(`(will not be|would not be|are not) (sent|relayed)|never reach the slot`)
	rowCount   = regexp.MustCompile(`(\d+) existing rows|(\d+) rows of \S+ predate|"rows_before":(\d+)`)
)

// unlessRecovered reports an unpublished table, whose rows only slot recovery sends by itself.
const unlessRecovered = "new rows miss the slot"

// recovers reports whether the outbox has a checkpoint, and no option turns recovery off.
func (w *world) recovers() bool {
	return !slices.Contains(w.options, "slot.recover=false") && w.holds(`SELECT to_regclass('outbox_relay') IS NOT NULL`) &&
		w.holds(`SELECT EXISTS (SELECT FROM outbox_relay r WHERE to_jsonb(r) ->> 'checkpoint_at' IS NOT NULL)`)
}

// noteDisclaimers reads the new messages. One that has no count excuses the events that were written before it.
func (w *world) noteDisclaimers() {
	for line := range strings.Lines(w.printed.String()[w.examined:]) {
		if w.complete || !disclaimer.MatchString(line) && (!strings.Contains(line, unlessRecovered) || w.recovers()) {
			continue
		}
		count := w.written
		if match := rowCount.FindStringSubmatch(line); match != nil {
			count, _ = strconv.Atoi(strings.Join(match[1:], "")) // only one group has digits
		}
		w.excused = max(w.excused, count)
	}
	w.examined = w.printed.Len()
}

// auditIfAdvised sends the rows that an accepted slot lacked.
func (w *world) auditIfAdvised() {
	if !strings.Contains(w.printed.String(), "If the table has rows, audit the table") {
		return
	}
	out, _ := w.run("", slices.Concat([]string{"outbox-relay"}, w.args, []string{"-verify", "true"})...)
	w.printed.WriteString(out)
	for _, command := range printed.Read(w.t, out).All(printed.Shell) {
		out, _ := w.run("", "bash", "-c", command+" -resend.confirm")
		w.printed.WriteString(out)
	}
}

// verifyDelivery requires the events from before the working relay's start.
func (w *world) verifyDelivery() {
	w.auditIfAdvised()
	w.noteDisclaimers()
	var events []int
	for n := w.excused; n < w.written; n++ {
		events = append(events, n+1)
	}
	wait.Until(w.t, timeout, "every event arrives", func(context.Context) error {
		if !w.arrived(events) {
			return fmt.Errorf("of %d, only these have: %v", w.written, w.delivered)
		}
		return nil
	})
}

func (w *world) prunerArgs() []string {
	args := append([]string{"-config", configFile}, w.prunerOptions...)
	if i := slices.Index(w.args, "-table.field.position"); i >= 0 {
		args = append(args, w.args[i:i+2]...)
	}
	return args
}

const unstampedSQL = `SELECT current_setting('server_version_num')::int < 150000
	OR EXISTS (SELECT FROM pg_stat_replication_slots WHERE slot_name = '$db' AND stats_reset IS NULL)`

// prune runs one complete pass. A pruner that cannot stamp the slot does not recognize it after another state's checkpoint has moved it.
func (w *world) prune(options ...string) (result outcome) {
	wait.Until(w.t, timeout, "the pruner recognizes the slot", func(context.Context) error {
		out, code := w.run("", slices.Concat([]string{"outbox-pruner", "-once"}, w.prunerArgs(), options)...)
		result = outcome{works: code == 0, code: code, cause: loggedErrors(out)}
		if code == 1 && strings.Contains(result.cause, "may have been recreated") && w.holds(unstampedSQL) {
			return errors.New(result.cause)
		}
		return nil
	})
	return result
}

// verifyPruner compares the pruner with its -check, and follows its repairs. After a successful -setup, it must delete a delivered row of each outbox.
func (w *world) verifyPruner(promised bool) {
	for round := 0; ; round++ {
		prediction, result := w.check("outbox-pruner", w.prunerArgs()...), w.prune()
		// A pass that has nothing to delete yet does not meet the rejection of its DELETE.
		if early := result.works && prediction.ExitCode != 0 && strings.Contains(prediction.output, "no replica identity"); early {
			result.works = false
		} else {
			w.compare("pruner", prediction, result)
		}
		if result.works {
			break
		}
		if promised || round == maxRounds {
			w.t.Fatalf("the pruner does not work after %d rounds of repairs (-setup exited with 0: %t): %s", round, promised, result.cause)
		}
		w.repair(prediction.errors())
	}
	if !promised {
		return
	}
	// Older rows may lack a proof, and the newest one stays.
	events := w.write("postgres")
	wait.Until(w.t, timeout, "the pruner deletes", func(context.Context) error {
		for i, table := range w.tables {
			if w.holds(fmt.Sprintf(`SELECT count(*) > 0 FROM %s WHERE payload = '%d'`, table, events[i])) {
				w.write("postgres")
				if result := w.prune(); !result.works {
					w.t.Fatalf("a later pass fails: %s", result.cause)
				}
				return fmt.Errorf("%s still has event %d", table, events[i])
			}
		}
		return nil
	})
}
