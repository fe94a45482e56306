package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/debezium"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
)

// facts are what a reader must know of machine and programs.
type facts struct {
	Date, Command, Machine, Relay, Kafka, Debezium string
	Postgres                                       int // major version
}

func (l *lab) findFacts(ctx context.Context) (f facts, err error) {
	kilobytes, _ := strconv.Atoi(found("/proc/meminfo", `MemTotal:\s*(\d+)`))
	f = facts{
		Date: time.Now().UTC().Format(time.DateOnly), Debezium: debezium.Version(), Postgres: l.postgres.Major(),
		Command: command(os.Args[1:]),
		Machine: fmt.Sprintf("%d processors (%s), %d GB of memory", runtime.NumCPU(), found("/proc/cpuinfo", `model name\s*: (.*)`), kilobytes>>20),
	}
	version, err := exec.CommandContext(ctx, l.relay, "-version").Output()
	if err != nil {
		return f, fmt.Errorf("ask the relay for its version: %w", err)
	}
	f.Relay = strings.TrimSpace(string(version))
	jars, err := kafkaserver.Fetch(ctx)
	if err != nil {
		return f, err
	}
	if names, _ := filepath.Glob(filepath.Join(jars, "kafka_*.jar")); len(names) > 0 {
		_, f.Kafka, _ = strings.Cut(strings.TrimSuffix(filepath.Base(names[0]), ".jar"), "-")
	}
	return f, nil
}

// command repeats the run when it is given to a shell.
func command(args []string) string {
	text := "go run ./test/bench"
	for _, arg := range args {
		if strings.ContainsAny(arg, ` |()[]$*?\`) {
			arg = "'" + arg + "'"
		}
		text += " " + arg
	}
	return text
}

// found is what the group of a pattern matches in a file of /proc; empty elsewhere than on Linux.
func found(path, pattern string) string {
	text, _ := os.ReadFile(path)
	if match := regexp.MustCompile(pattern).FindSubmatch(text); match != nil {
		return string(match[1])
	}
	return ""
}
