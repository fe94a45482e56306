package runbook_test

import (
	"bufio"
	"io"
	"os/exec"
	"strings"

	"github.com/outbox-relay/outbox-relay/test/harness/need"
)

// confirmNext executes the next block in a terminal. At its question, it calls meanwhile and answers yes.
func (o *operator) confirmNext(meanwhile func()) (output string) {
	o.t.Helper()
	need.Tool(o.t, "script")
	const question = "(yes/no)"
	cmd := exec.CommandContext(o.Context(), "script", "--quiet", "--return", "--command", o.variables+o.take().text, "/dev/null")
	cmd.Dir, cmd.Env = o.Dir, append(o.Env(), "SHELL=/bin/sh")
	keyboard, err := cmd.StdinPipe()
	o.must(err)
	stdout, err := cmd.StdoutPipe()
	o.must(err)
	o.must(cmd.Start())
	screen := bufio.NewReader(stdout)
	for !strings.HasSuffix(output, question) {
		text, err := screen.ReadString(question[len(question)-1])
		if output += text; err != nil {
			o.t.Fatalf("the command asked no question (%v):\n%s", cmd.Wait(), output)
		}
	}
	meanwhile()
	_, err = io.WriteString(keyboard, "yes\n")
	o.must(err)
	rest, err := io.ReadAll(screen)
	o.must(err)
	output += string(rest)
	if err := cmd.Wait(); err != nil {
		o.t.Fatalf("%v:\n%s", err, output)
	}
	return output
}
