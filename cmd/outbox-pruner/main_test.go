package main

import (
	"bytes"
	"context"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
)

// execute runs the whole program in this process.
func execute(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	var out, errOut bytes.Buffer
	code = daemon.Execute(ctx, program, run, daemon.Process{Args: args, Stdout: &out, Stderr: &errOut}, nil)
	return code, out.String(), errOut.String()
}

// TestAnswers is about what the program says before it connects.
func TestAnswers(t *testing.T) {
	t.Parallel()
	tests := []struct {
		args string
		code int
		want []string
	}{
		{"-help", daemon.OK, []string{"-slot.name"}},
		{"-version", daemon.OK, []string{program + " "}},
		{"-print-sql -table.include.list ledger_outbox,shop.Outbox", daemon.OK, []string{`DELETE ON "public"."ledger_outbox"`, `GRANT USAGE ON SCHEMA "shop"`, `DELETE ON "shop"."Outbox"`}},
		{"-print-sql -database.url postgres://cleaner@db/shop -state.table ops.pruned", daemon.OK, []string{`CREATE ROLE "cleaner"`, `CREATE TABLE IF NOT EXISTS "ops"."pruned"`, `GRANT USAGE ON SCHEMA "ops" TO "cleaner"`}},
		{"-print-sql -database.url jdbc:postgresql://db/shop?user=cleaner", daemon.OK, []string{`CREATE ROLE "cleaner"`}},
		{"-print-sql -database.user cleaner", daemon.OK, []string{`CREATE ROLE "cleaner"`}},
		{"-slot.name a,b,c -publication.name p,q", daemon.Config, []string{"2 names for 3 slots"}},
		{"-slot.name ,", daemon.Config, []string{"name the relay's slot"}},
		{"-table.include.list a.b.c", daemon.Config, []string{"is not a valid table name"}},
		{"-assume.relayed.before yesterday", daemon.Config, []string{"is not a time like"}},
		{"-assume.relayed.before 2999-11-30T12:00:00Z", daemon.Config, []string{"is in the future"}},
		{"-partitions detach -partitions.drop", daemon.Config, []string{"conflicts with -partitions detach"}},
		{"-retention.by column", daemon.Config, []string{"requires table.field.event.timestamp"}},
		{"-time.zone Mars/Olympus", daemon.Config, []string{"is not a time zone"}},
		{"-inbox.table outbox -table.include.list public.outbox", daemon.Config, []string{"without proof of delivery"}},
		{"-print-sql -inbox.table inbox", daemon.OK, []string{`DELETE ON "public"."inbox"`}},
		{"-config.print -retention 3d -database.url postgres://a:geheim@db/shop", daemon.OK,
			[]string{"OUTBOX_PRUNER_DATABASE_URL='***' \\\noutbox-pruner \\\n  -retention=3d\n"}},
		{"-config.print -slot.name ,", daemon.Config, []string{"# rejected: slot.name: is empty"}},
		{"-config.print=file", daemon.Config, []string{"run outbox-relay -config.print=file"}},
		{"-print-metrics", daemon.OK, []string{"outbox_pruner_proof_breaks_total"}},
		{"-batch.pages -1", daemon.Config, []string{"is less than 0"}},
		{"-once -database.url postgres://nobody:geheim@/x?host=" + t.TempDir(), daemon.Restart, []string{"connect to PostgreSQL"}}, // the next pass of cron may help
	}
	for _, tt := range tests {
		code, stdout, stderr := execute(t, strings.Fields(tt.args)...)
		for _, want := range tt.want {
			if code != tt.code || !strings.Contains(stdout+stderr, want) || strings.Contains(stderr, "geheim") {
				t.Errorf("%s: exit %d, want %d and %q:\n%s%s", tt.args, code, tt.code, want, stdout, stderr)
			}
		}
	}
}

func TestKafkaClientIsNotLinked(t *testing.T) {
	t.Parallel()
	packages, err := exec.CommandContext(t.Context(), "go", "list", "-deps", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(packages), "/sarama") {
		t.Error("the pruner imports sarama")
	}
}

func TestShortHelpFitsTwoScreens(t *testing.T) {
	t.Parallel()
	_, help, _ := execute(t, "-h")
	head, options, _ := strings.Cut(help, "\n  -config file\n")
	if strings.Count(help, "\n") > 55 || !strings.Contains(head, "\nExamples:\n") || strings.Contains(head, "\n  -") || !strings.Contains(options, "\n-help all shows ") {
		t.Errorf("want at most 55 lines, with the examples, then -config and the other options, then -help all:\n%s", help)
	}
}
