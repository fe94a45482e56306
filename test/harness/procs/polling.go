package procs

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
)

// SetUp runs -setup with a relay's options.
func SetUp(ctx context.Context, relay string, options ...string) error {
	if out, err := exec.CommandContext(ctx, relay, append([]string{"-setup"}, options...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("run -setup: %w: %s", err, out)
	}
	return nil
}

// SetUpPolling does with a database what the documents say: the relay's own SQL, by psql. more are options for
// other tables than a plain public.outbox.
func SetUpPolling(ctx context.Context, relay, dsn, slot string, more ...string) error {
	sql, err := exec.CommandContext(ctx, relay, append([]string{"-mode", "polling", "-slot.name", slot, "-print-ddl"}, more...)...).Output()
	if err != nil {
		return fmt.Errorf("print the set-up for polling: %w", err)
	}
	psql := exec.CommandContext(ctx, "psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", dsn)
	psql.Stdin = bytes.NewReader(sql)
	if out, err := psql.CombinedOutput(); err != nil {
		return fmt.Errorf("set up polling: %w: %s", err, out)
	}
	return nil
}
