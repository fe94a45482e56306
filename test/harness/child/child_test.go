package child_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/harness/child"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// helperEnv makes the test program play the owner of a process instead of running tests.
const helperEnv = "OUTBOX_TEST_CHILD_HELPER"

func TestMain(m *testing.M) {
	if dir := os.Getenv(helperEnv); dir != "" {
		helper(dir)
		return
	}
	goleak.VerifyTestMain(m)
}

// helper starts a process with a folder and tells its pid. It stops the process and panics at the next line of its input.
func helper(dir string) {
	reaper, err := child.NewReaper("TERM", dir)
	if err != nil {
		panic(err)
	}
	p, err := child.Start("sleeper", exec.Command("sleep", "600"))
	if err != nil {
		panic(err)
	}
	if err := reaper.Watch(p); err != nil {
		panic(err)
	}
	fmt.Println(p.Pid())
	_, err = bufio.NewReader(os.Stdin).ReadString('\n')
	panic(errors.Join(err, p.Signal(syscall.SIGSTOP)))
}

func TestNothingOutlivesItsOwner(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		end  func(owner *exec.Cmd, stdin *os.File) error
	}{
		{"panic with a stopped child", func(_ *exec.Cmd, stdin *os.File) error { _, err := stdin.WriteString("\n"); return err }},
		{"SIGKILL", func(owner *exec.Cmd, _ *os.File) error { return owner.Process.Kill() }},
		{"SIGINT for the group, as by Ctrl-C", func(owner *exec.Cmd, _ *os.File) error {
			return syscall.Kill(-owner.Process.Pid, syscall.SIGINT)
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join(t.TempDir(), "data")
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			owner, stdin, pid := startOwner(t, dir)
			if err := test.end(owner, stdin); err != nil {
				t.Fatal(err)
			}
			if err := owner.Wait(); err == nil {
				t.Error("the owner ended well, want it to fail")
			}
			wait.Until(t, 20*time.Second, "the child and its folder are gone", func(context.Context) error {
				if _, err := os.Stat(dir); child.Alive(pid) || !errors.Is(err, os.ErrNotExist) {
					return fmt.Errorf("process %d runs: %t; folder: %v", pid, child.Alive(pid), err)
				}
				return nil
			})
		})
	}
}

// startOwner runs this program as helper and returns the pid of its child.
func startOwner(t *testing.T, dir string) (owner *exec.Cmd, stdin *os.File, pid int) {
	t.Helper()
	in, stdin, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	t.Cleanup(func() { stdin.Close() })
	owner = exec.Command(os.Args[0])
	owner.Env = append(os.Environ(), helperEnv+"="+dir)
	owner.Stdin = in
	owner.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	stdout, err := owner.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := owner.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = owner.Process.Kill() }) // it has ended unless the test failed early
	if _, err := fmt.Fscanln(stdout, &pid); err != nil {
		t.Fatalf("read the pid from the helper: %v", err)
	}
	return owner, stdin, pid
}
