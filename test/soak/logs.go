package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// keep prints what failed, and writes all that is known of the round into a folder of its own.
func (r *round) keep() error {
	for _, problem := range r.problems {
		fmt.Printf("     %s\n", problem)
	}
	dir, err := os.MkdirTemp("", fmt.Sprintf("outbox-soak-%d-", r.plan.seed))
	if err != nil {
		return fmt.Errorf("make a folder for logs: %w", err)
	}
	files := map[string]string{
		"round.log":    r.plan.String() + "\n" + strings.Join(r.plan.options, " ") + "\n" + strings.Join(r.notes, "\n") + "\n" + r.report.String() + "\n",
		"postgres.log": r.stand.postgres.LogTail(300),
	}
	for i := range replicas {
		files[fmt.Sprintf("broker-%d.log", i)] = r.stand.kafka.LogTail(i, 200)
	}
	for i, proc := range r.relay.all() {
		files[fmt.Sprintf("relay-%d.log", i)] = proc.Tail(10_000)
	}
	for i, proc := range r.standby.all() {
		files[fmt.Sprintf("standby-%d.log", i)] = proc.Tail(10_000)
	}
	for i, proc := range r.second.all() {
		files[fmt.Sprintf("second-%d.log", i)] = proc.Tail(10_000)
	}
	if r.pruner != nil {
		files["pruner.log"] = r.pruner.Tail(10_000)
	}
	var errs []error
	for name, text := range files {
		errs = append(errs, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	again := fmt.Sprintf("make soak ROUNDS=1 SEED=%d", r.plan.seed)
	if r.plan.transactional {
		again += " ARGS=-transactions=always"
	} else {
		again += " ARGS=-transactions=never"
	}
	fmt.Printf("     logs in %s; again: %s\n", dir, again)
	return errors.Join(errs...)
}
