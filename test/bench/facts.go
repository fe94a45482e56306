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
)

// facts are what a reader must know of machine and programs.
type facts struct {
	Date     string
	Command  string
	Machine  string
	Versions string
}

func (l *lab) findFacts(ctx context.Context) (facts, error) {
	relay, err := exec.CommandContext(ctx, l.relay, "-version").Output()
	if err != nil {
		return facts{}, fmt.Errorf("read the relay's version: %w", err)
	}
	versions := fmt.Sprintf("%s, PostgreSQL %d", strings.TrimSpace(string(relay)), l.postgres.Major())
	if names, _ := filepath.Glob(filepath.Join(l.jars, "kafka_*.jar")); len(names) > 0 {
		_, kafka, _ := strings.Cut(strings.TrimSuffix(filepath.Base(names[0]), ".jar"), "-")
		versions += ", Kafka " + kafka
	}
	if l.debezium {
		versions += ", Debezium " + debezium.Version()
	}
	kilobytes, _ := strconv.Atoi(found("/proc/meminfo", `MemTotal:\s*(\d+)`))
	return facts{
		Date:     time.Now().UTC().Format(time.DateOnly),
		Command:  l.command,
		Machine:  fmt.Sprintf("%d CPU cores (%s), %d GB of memory", runtime.NumCPU(), found("/proc/cpuinfo", `model name\s*: (.*)`), kilobytes>>20),
		Versions: versions,
	}, nil
}

// versionFlags are the build flags that stamp the relay with the checkout's tag or commit. Outside a git checkout, there are none.
func versionFlags(ctx context.Context) []string {
	version, err := exec.CommandContext(ctx, "git", "describe", "--tags", "--always", "--dirty").Output()
	if err != nil {
		return nil
	}
	return []string{"-ldflags=-X main.version=" + strings.TrimPrefix(strings.TrimSpace(string(version)), "v")}
}

// found is what the group of a pattern matches in a file of /proc; empty elsewhere than on Linux.
func found(path, pattern string) string {
	text, _ := os.ReadFile(path)
	if match := regexp.MustCompile(pattern).FindSubmatch(text); match != nil {
		return string(match[1])
	}
	return ""
}
