package deploy_test

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// units returns the paths of copies of the unit files whose programs exist.
func units(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, "deploy/systemd/*.*"))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	var copies []string
	for _, file := range files {
		if ext := filepath.Ext(file); ext != ".service" && ext != ".timer" {
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		text = regexp.MustCompile(`/usr/bin/outbox-\w+`).ReplaceAll(text, []byte("/bin/true"))
		path := filepath.Join(dir, filepath.Base(file))
		if err := os.WriteFile(path, text, 0o644); err != nil {
			t.Fatal(err)
		}
		copies = append(copies, path)
	}
	return copies
}

// TestUnits has systemd's own tool read the units, and judge how much they may do: 10 is everything, 0 nothing.
func TestUnits(t *testing.T) {
	t.Parallel()
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		need.Missing(t, "systemd-analyze is not installed (Debian: systemd)")
	}
	files := units(t)
	if out := succeed(t, analyze, append([]string{"verify", "--man=no"}, files...)...); out != "" {
		t.Errorf("systemd-analyze verify says\n%s", out)
	}
	for _, file := range files {
		if strings.HasSuffix(file, ".service") {
			succeed(t, analyze, "security", "--offline=true", "--no-pager", "--threshold=15", file) // exposure of 1.5
		}
	}
}

func TestUnitsAvoidKnownPitfalls(t *testing.T) {
	t.Parallel()
	for _, file := range units(t) {
		name := filepath.Base(file)
		for pattern, why := range map[string]string{
			`(?m)^ProcSubset=pid`: "it hides /proc/stat, and with it process_start_time_seconds, which alerts use",
			`(?m)^\w+=.*%d`:       "it requires systemd 251",
		} {
			if line := regexp.MustCompile(pattern).FindString(read(t, "deploy/systemd/"+name)); line != "" {
				t.Errorf("%s has %s: %s", name, line, why)
			}
		}
	}
}

// notifications is the socket that systemd would read.
type notifications struct {
	*net.UnixConn
	path string
}

func listenForNotifications(t *testing.T) notifications {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return notifications{conn, path}
}

// until reads until a line begins with the text, and returns all lines so far; nil if the time is over first.
func (n notifications) until(t *testing.T, text string, within time.Duration) []string {
	t.Helper()
	if err := n.SetReadDeadline(time.Now().Add(within)); err != nil {
		t.Fatal(err)
	}
	var all []string
	for buf := make([]byte, 4096); ; {
		size, err := n.Read(buf)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(string(buf[:size]), "\n")
		all = append(all, lines...)
		if slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, text) }) {
			return all
		}
	}
}

// must is until that has to succeed.
func (n notifications) must(t *testing.T, text string) []string {
	t.Helper()
	all := n.until(t, text, time.Minute)
	if all == nil {
		t.Fatalf("nothing like %q was told within a minute", text)
	}
	return all
}

// TestNotify runs the relay as systemd would with Type=notify and a watchdog. While the brokers are away it is alive
// and not ready; when they come it is ready; a process that hangs does not ping.
func TestNotify(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, schema.DDL)
	n := listenForNotifications(t)
	const watchdog = 1500 * time.Millisecond
	env := []string{"NOTIFY_SOCKET=" + n.path}
	absent := freeAddress(t)
	proctest.SetUp(t, relayOptions(db, absent, "deploy_notify", "127.0.0.1:0")...)
	p := proctest.Start(t, relayOptions(db, absent, "deploy_notify", "127.0.0.1:0"), env)
	told := n.must(t, "STATUS=not ready: ")
	for range 3 {
		told = append(told, n.must(t, "WATCHDOG=1")...)
	}
	if slices.Contains(told, "READY=1") {
		t.Errorf("ready without brokers: %q", told)
	}
	stop(t, p)

	bootstrap, _ := kafkatest.NewFake(t, 1, nil)
	p = proctest.Start(t, relayOptions(db, bootstrap, "deploy_notify", "127.0.0.1:0"), env)
	n.must(t, "READY=1")
	standbys := listenForNotifications(t)
	standby := proctest.Start(t, relayOptions(db, bootstrap, "deploy_notify", "127.0.0.1:0"), []string{"NOTIFY_SOCKET=" + standbys.path})
	if told := standbys.must(t, "READY=1"); !strings.Contains(told[len(told)-1], "standby") {
		t.Errorf("the standby's status is %q", told)
	}
	stop(t, standby)
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	n.until(t, "nothing", 500*time.Millisecond) // what was sent before
	if lines := n.until(t, "WATCHDOG=1", watchdog); lines != nil {
		t.Errorf("a process that hangs sent %q", lines)
	}
	if err := p.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	n.must(t, "WATCHDOG=1")
	stop(t, p)
}

// stop ends a relay with SIGTERM and insists on exit code 0.
func stop(t *testing.T, p *procs.Proc) {
	t.Helper()
	if code, err := p.Stop(wait.Context(t, time.Minute)); code != 0 || err != nil {
		t.Errorf("exit %d, %v", code, err)
	}
}
