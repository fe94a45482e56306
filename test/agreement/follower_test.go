package agreement_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// follower is an operator who takes the first remedy of each message, as an administrator who is no superuser.
type follower struct {
	*world
	past int // the events up to this one are history, and all later ones must arrive
}

// newFollower begins with a database in which the administrator has run the SQL. An outbox that it creates has old rows.
func newFollower(t *testing.T, sql string, options []string) *follower {
	f := &follower{world: newWorld(t, pgtest.Shared(t), state{options: options, complete: true, sql: []string{
		relayRole, `CREATE ROLE $owner LOGIN CREATEROLE REPLICATION; ALTER DATABASE $db OWNER TO $owner; ALTER SCHEMA public OWNER TO $owner`,
	}})}
	f.env = append(f.env, "ADMIN_URL="+f.url("$owner"))
	f.paste(sql)
	f.writeSome()
	f.past = f.written
	return f
}

func (f *follower) writeSome() {
	for range 3 {
		f.write("postgres")
	}
}

func (f *follower) paste(sql string) {
	f.t.Helper()
	f.psql(f.names.Replace(sql), "-d", f.url("$owner"))
}

func (f *follower) requireSetup(want int) string {
	f.t.Helper()
	out, code := f.setup("$owner")
	if code != want {
		f.t.Fatalf("-setup exits with %d, want %d", code, want)
	}
	return out
}

// requireRejection runs a -setup that must fail before it changes anything.
func (f *follower) requireRejection() string {
	f.t.Helper()
	before := f.catalog()
	out := f.requireSetup(2)
	if f.catalog() != before {
		f.t.Fatal("-setup changed the database before it failed")
	}
	return out
}

// requireFailure starts a relay that must exit, and returns its error.
func (f *follower) requireFailure() string {
	f.t.Helper()
	result := f.observe(f.launch(), nil)
	if result.code == 0 {
		f.t.Fatal("the relay runs")
	}
	return result.cause
}

// find returns the last group of a pattern that the text must match.
func (f *follower) find(text, pattern string) string {
	f.t.Helper()
	match := regexp.MustCompile(f.names.Replace(pattern)).FindStringSubmatch(text)
	if match == nil {
		f.t.Fatalf("nothing matches %q in:\n%s", pattern, text)
	}
	return match[len(match)-1]
}

func (f *follower) forbid(text, phrase string) {
	f.t.Helper()
	if strings.Contains(text, phrase) {
		f.t.Errorf("%q is in:\n%s", phrase, text)
	}
}

// remedyInProse matches the advice that is too short for a command of its own.
var remedyInProse = regexp.MustCompile(`set (-table\.field\.position \w+)|same options and -setup`)

// takeFirstRemedy does what a hurried reader sees first.
func (f *follower) takeFirstRemedy(message string) {
	f.t.Helper()
	if f.chooseSnapshotMode(message) {
		return
	}
	step, hasCommand := printed.Read(f.t, message).Choose("")
	prose := message
	if hasCommand {
		prose, _, _ = strings.Cut(message, "\t"+step.Commands[0].Text)
	}
	switch match := remedyInProse.FindStringSubmatch(prose); {
	case match != nil && match[1] != "":
		f.args = append(f.args, f.words(match[1])...)
	case match != nil:
		f.setup("$owner")
	case step.All(printed.Statement) != nil:
		f.paste(strings.Join(step.All(printed.Statement), "\n"))
	case step.All(printed.StartOptions) != nil:
		f.args = append(f.args, printed.Words(f.t, step.All(printed.StartOptions)...)...)
	default:
		f.t.Fatalf("no remedy in:\n%s", message)
	}
}

// start follows the relay's errors until it works.
func (f *follower) start() *proctest.Relay {
	f.t.Helper()
	for range maxRounds + 1 {
		running := f.launch()
		result := f.observe(running, nil)
		if result.works {
			return running
		}
		f.takeFirstRemedy(result.cause)
	}
	f.t.Fatalf("the relay does not work after %d remedies", maxRounds)
	return nil
}

// runRelay sets a relay up, and lets it deliver in the mode that its options ask for.
func (f *follower) runRelay() *proctest.Relay {
	f.requireSetup(0)
	running := f.start()
	if !f.polls() {
		f.await(checkpointedSQL)
	}
	return running
}

// stopRelay makes everything that was written so far history.
func (f *follower) stopRelay(running *proctest.Relay) {
	running.Stop(f.t)
	f.args = slices.DeleteFunc(f.args, func(arg string) bool { return arg == leaveExistingRows }) // only a first start needs it
	f.awaitIdleSlot()
	f.arrived(nil)
	f.past = f.written
	clear(f.delivered)
}

// leaveEventsWaiting writes events after a relay has run and stopped.
func (f *follower) leaveEventsWaiting() {
	f.stopRelay(f.runRelay())
	f.writeSome()
}

// storeBacklog lets a polling relay store its progress without delivering the waiting events: their topic's name is too long.
func (f *follower) storeBacklog() {
	usual := f.args
	f.args = append(slices.Clone(usual), "-route.topic.replacement", strings.Repeat("x", 248)+"${routedByValue}")
	f.launch().MustEnd(f.t, 3)
	f.args = usual
}

// codeBlock returns the first block in a language under a heading of the manual.
func (f *follower) codeBlock(page, heading, language string) string {
	f.t.Helper()
	text, err := os.ReadFile("../../docs/" + page)
	if err != nil {
		f.t.Fatal(err)
	}
	return f.find(string(text), "(?s)# "+heading+"\n.*?```"+language+"\n(.*?)```")
}

// followPage executes a shell block of the manual, with pairs of old and new text.
func (f *follower) followPage(page, heading string, replacements ...string) {
	f.t.Helper()
	script := f.codeBlock(page, heading, "sh")
	out, code := f.run("", "bash", "-euc", f.names.Replace(strings.NewReplacer(replacements...).Replace(script)))
	if fmt.Fprint(&f.printed, out); code != 0 {
		f.t.Fatalf("exit code %d from:\n%s", code, script)
	}
}

// requireOnlyWaitingEvents needs no wait of its own: all events have one key, so they precede the one by which start recognizes a working relay.
func (f *follower) requireOnlyWaitingEvents(replayAnnouncedBy string) {
	announced := replayAnnouncedBy != "" && strings.Contains(f.printed.String(), replayAnnouncedBy)
	var missing, replayed []int
	for n := 1; n <= f.written; n++ {
		switch {
		case n > f.past && !f.delivered[n]:
			missing = append(missing, n)
		case n <= f.past && f.delivered[n] && !announced:
			replayed = append(replayed, n)
		}
	}
	if len(slices.Concat(missing, replayed)) > 0 {
		f.t.Errorf("the waiting events %v are missing, and the old events %v were sent", missing, replayed)
	}
}
