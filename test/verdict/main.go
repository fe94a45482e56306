// Command verdict runs go test commands one after another, and ends with each failed test, the command that repeats
// it, and the counts. The commands must have -json, and are separated by --:
//
//	verdict go test -json ./a -- go test -json -count=1 ./b
package main

import (
	"errors"
	"flag"
	"os"
	"os/exec"
	"slices"
)

func main() {
	slowest := flag.Int("slowest", 0, "also list this many of the slowest tests")
	flag.Parse()
	r := &report{out: os.Stdout}
	for rest := append(flag.Args(), "--"); len(rest) > 1; {
		end := slices.Index(rest, "--")
		r.run(rest[:end])
		rest = rest[end+1:]
	}
	r.printSlowest(*slowest)
	if !r.printVerdict() {
		os.Exit(1)
	}
}

// run adds the results of one command. A failure does not stop the later ones, so that one run reports all of them.
func (r *report) run(command []string) {
	before := len(r.failures)
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil {
		err = errors.Join(r.read(events, command), cmd.Wait())
	}
	if err != nil && len(r.failures) == before {
		r.failures = append(r.failures, failure{what: err.Error(), command: command})
	}
}
