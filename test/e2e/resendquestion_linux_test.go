package e2e_test

import (
	"bufio"
	"errors"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestUnansweredResendQuestionEndsItsTransaction(t *testing.T) {
	t.Parallel()
	const holdsOutbox = `EXISTS (SELECT FROM pg_locks l JOIN pg_database d ON d.oid = l.database
		WHERE d.datname = current_database() AND l.relation = 'outbox'::regclass)`
	r := newRig(t, setup{plain: true, fake: []kfake.Opt{}})
	r.stream(t)
	r.arrive(t, r.insert(t, "a"))

	screen, terminal := openTerminal(t)
	cmd := exec.CommandContext(wait.Context(t, time.Minute+patience), proctest.Build(t, procs.RelayPackage),
		"-database.url", r.db.DSN, "-slot.name", r.slot, "-bootstrap.servers", r.bootstrap, "-resend", "true")
	var log strings.Builder
	cmd.Stdin, cmd.Stderr = terminal, &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := errors.Join(cmd.Start(), terminal.Close()); err != nil {
		t.Fatal(err)
	}
	if question, err := bufio.NewReader(screen).ReadString('?'); err != nil || !strings.Contains(question, "within a minute") {
		t.Fatalf("the question is %q (%v), and the command ends with %v:\n%s", question, err, cmd.Wait(), &log)
	}
	wait.Until(t, patience, "the resend has its snapshot", r.holds(holdsOutbox))

	err := cmd.Wait()
	if cmd.ProcessState.ExitCode() != daemon.Config || !strings.Contains(log.String(), "no answer within a minute") {
		t.Fatalf("the command has ended with %v:\n%s", err, &log)
	}
	wait.Until(t, patience, "the transaction has ended", r.holds("NOT "+holdsOutbox))
}
