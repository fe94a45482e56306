package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/shell"
)

const module = "github.com/outbox-relay/outbox-relay"

// action is the kind of an event; see go doc test2json.
type action string

const (
	actionOutput      action = "output"
	actionBuildOutput action = "build-output"
	actionPass        action = "pass"
	actionFail        action = "fail"
	actionSkip        action = "skip"
)

// event is a line of go test -json. Test is empty for a package's own events.
type event struct {
	Action  action
	Package string
	Test    string
	Output  string
	Elapsed float64 // seconds
}

func (e event) name() string {
	return strings.TrimSpace(strings.Replace(e.Package, module, ".", 1) + " " + e.Test)
}

type failure struct {
	what    string
	command []string // repeats it
}

// report collects results, and prints the output of failed tests as they end.
type report struct {
	out      io.Writer
	passed   []event
	skipped  int
	failures []failure
}

// packageRun is a package whose tests have not all ended.
type packageRun struct {
	command []string
	output  map[string][]byte // by running test
	failed  []string
}

func (r *report) read(events io.Reader, command []string) error {
	packages, verbose := map[string]*packageRun{}, slices.Contains(command, "-v")
	for lines := bufio.NewReader(events); ; {
		line, err := lines.ReadBytes('\n')
		var e event
		switch {
		case json.Unmarshal(line, &e) != nil:
			fmt.Fprintf(r.out, "%s", line)
		case e.Action == actionBuildOutput, e.Action == actionOutput && verbose:
			fmt.Fprint(r.out, e.Output)
		default:
			if packages[e.Package] == nil {
				packages[e.Package] = &packageRun{command: command, output: map[string][]byte{}}
			}
			r.add(packages[e.Package], e)
		}
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

func (r *report) add(p *packageRun, e event) {
	switch {
	case e.Action == actionOutput:
		p.output[e.Test] = append(p.output[e.Test], e.Output...)
		return
	case e.Action == actionFail:
		r.fail(p, e)
	case e.Action == actionPass && e.Test == "":
		fmt.Fprintf(r.out, "%s", okLine.Find(p.output[""]))
	case e.Action == actionPass:
		r.passed = append(r.passed, e)
	case e.Action == actionSkip && e.Test != "":
		r.skipped++
	default:
		return
	}
	delete(p.output, e.Test)
}

var okLine = regexp.MustCompile(`(?m)^ok .*\n`)

// fail records a test or package, unless it has failed only because one of its tests did.
func (r *report) fail(p *packageRun, e event) {
	what := e.name()
	explained := slices.ContainsFunc(p.failed, func(test string) bool { return e.Test == "" || strings.HasPrefix(test, e.Test+"/") })
	if e.Test == "" { // after a timeout or a crash, the cause is in the output of a test that never ended
		for _, test := range slices.Backward(slices.Sorted(maps.Keys(p.output))) {
			fmt.Fprintf(r.out, "%s", p.output[test])
		}
		delete(p.output, "")
		if len(p.output) > 0 {
			explained = false
			what += " (unfinished: " + strings.Join(slices.Sorted(maps.Keys(p.output)), ", ") + ")"
		}
	} else {
		fmt.Fprintf(r.out, "%s", p.output[e.Test])
	}
	if !explained {
		p.failed = append(p.failed, e.Test)
		r.failures = append(r.failures, failure{what: what, command: repeatCommand(p.command, e)})
	}
}

// repeatCommand returns the command that runs only the failed test or package.
func repeatCommand(original []string, e event) []string {
	command := []string{original[0], "test", "-count=1"}
	if slices.Contains(original, "-race") {
		command = append(command, "-race")
	}
	command = append(command, findFlags(original, "-timeout")...)
	if e.Test == "" {
		command = append(command, findFlags(original, "-run", "-skip")...)
	} else {
		command = append(command, "-run", "^"+strings.ReplaceAll(regexp.QuoteMeta(e.Test), "/", "$/^")+"$")
	}
	return append(command, strings.Replace(e.Package, module, ".", 1))
}

// findFlags returns the named flags of a command, each followed by its value.
func findFlags(command []string, names ...string) (flags []string) {
	for i, arg := range command {
		switch name, value, joined := strings.Cut(arg, "="); {
		case !slices.Contains(names, name):
		case joined:
			flags = append(flags, name, value)
		case i+1 < len(command):
			flags = append(flags, name, command[i+1])
		}
	}
	return flags
}

func (r *report) printSlowest(count int) {
	slices.SortFunc(r.passed, func(a, b event) int { return cmp.Compare(b.Elapsed, a.Elapsed) })
	for _, e := range r.passed[:min(count, len(r.passed))] {
		fmt.Fprintf(r.out, "slow: %5.1f s %s\n", e.Elapsed, e.name())
	}
}

// printVerdict reports whether the run has succeeded. One in which no test passed has not.
func (r *report) printVerdict() bool {
	fmt.Fprintln(r.out)
	for _, f := range r.failures {
		words := testVariables()
		for _, arg := range f.command {
			words = append(words, shell.Quote(arg))
		}
		fmt.Fprintf(r.out, "FAILED %s\n    %s\n", f.what, strings.Join(words, " "))
	}
	fmt.Fprintf(r.out, "%d passed, %d failed, %d skipped\n", len(r.passed), len(r.failures), r.skipped)
	return len(r.failures) == 0 && len(r.passed) > 0
}

// testVariables returns the assignments that can change the result of a test.
func testVariables() (assignments []string) {
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		if value != "" && (strings.HasPrefix(name, "OUTBOX_TEST_") || slices.Contains([]string{"RAPID_SEED", "CI", "GOMAXPROCS"}, name)) {
			assignments = append(assignments, name+"="+shell.Quote(value))
		}
	}
	return assignments
}
