package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// The relay's exit codes.
const (
	exitConfig      = 2
	exitOperator    = 3
	exitUnconfirmed = 4
)

// maxInterventions is how often the operator follows the relay's advice before the round fails.
const maxInterventions = 4

// awaitsOperator reports whether an exit code is a permitted response to the round's actions.
func (r *round) awaitsOperator(code int) bool {
	return r.plan.mayHalt() && (code == exitConfig || code == exitOperator)
}

// bothAwaitOperator reports whether both relays have exited with such a code.
func (r *round) bothAwaitOperator(ctx context.Context) bool {
	for _, one := range r.relays() {
		proc := one.current()
		if proc.Running() {
			return false
		}
		if code, err := proc.Wait(ctx); err != nil || !r.awaitsOperator(code) {
			return false
		}
	}
	return true
}

// settle is the oracle for actions: every committed event reaches Kafka, or no relay is ready and the
// row is still in the table. In that case it does what the relay advises, which must deliver the rest.
// It leaves one relay running.
func (r *round) settle(ctx context.Context, rows []judge.Committed) error {
	if err := r.mustKeepUndelivered(ctx, rows); err != nil {
		return err
	}
	for {
		advice, halted, err := r.awaitOutcome(ctx, rows)
		if err != nil {
			return err
		}
		if !halted {
			break
		}
		if r.interventions++; r.interventions > maxInterventions {
			return fmt.Errorf("the advice does not help: %q", advice)
		}
		if err := r.mustKeepUndelivered(ctx, rows); err != nil {
			return err
		}
		if err := r.intervene(ctx, advice); err != nil {
			return err
		}
	}
	if code, err := r.standby.stop(ctx); err != nil || code != 0 {
		return fmt.Errorf("SIGTERM to the standby: exit code %d, %v; last lines:\n%s", code, err, r.standby.current().Tail(10))
	}
	return nil
}

// awaitOutcome waits until the relays have delivered the rows and run normally, or need an operator.
func (r *round) awaitOutcome(ctx context.Context, rows []judge.Committed) (advice []string, halted bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, arriveTimeout)
	defer cancel()
	err = wait.Poll(ctx, 100*time.Millisecond, func(ctx context.Context) (err error) {
		ready := slices.ContainsFunc(r.relays(), func(one *relay) bool { return isReady(ctx, one.current()) })
		exited := slices.ContainsFunc(r.relays(), func(one *relay) bool { return !one.current().Running() })
		missing := len(r.consumer.Missing(rows))
		state := fmt.Errorf("%d events have not arrived; a relay is ready: %t; a relay has exited: %t", missing, ready, exited)
		if ready && missing > 0 {
			return state
		}
		if ready {
			state = r.checkMode(ctx)
		}
		if r.plan.mayHalt() {
			if advice, err = r.advice(ctx); err != nil {
				return err
			}
		}
		if exited && len(advice) == 0 {
			if advice, err = r.lastAdvice(); err != nil {
				return err
			}
		}
		if r.plan.mayHalt() && ready && state != nil && len(advice) == 0 {
			if advice, err = r.switchAdvice(ctx); err != nil {
				return err
			}
		}
		if r.plan.mayHalt() && !ready && len(advice) == 0 && !r.listsPartitions.Load() && r.logged(listPartitions) > 0 {
			advice = []string{listPartitions}
		}
		if !ready && len(advice) == 0 {
			if advice, err = r.existingRowsAdvice(ctx); err != nil {
				return err
			}
		}
		// A relay stays ready after a change that only the other mode or the next start would reject.
		if halted = exited || len(advice) > 0; halted {
			return nil
		}
		return state
	})
	return advice, halted, err
}

func isReady(ctx context.Context, proc *procs.Proc) bool {
	addr, err := proc.WaitAddr(ctx)
	if err != nil {
		return false
	}
	code, _, err := procs.Get(ctx, addr, "/readyz")
	return err == nil && code == http.StatusOK
}

// checkMode returns an error until a mode switch or a recovery is complete.
func (r *round) checkMode(ctx context.Context) error {
	mode := r.mode()
	err := r.withConn(ctx, func(conn *pgx.Conn) error {
		if exists, err := hasProgressTable(ctx, conn); !exists {
			return err
		}
		// A slot row always says replication, so it counts only while the outboxes have no rows of their own.
		return conn.QueryRow(ctx, `SELECT coalesce(max(mode) FILTER (WHERE name = $1), max(mode)) FROM outbox_relay WHERE name <> $2`,
			r.name, r.secondName()).Scan(&mode)
	})
	if err == nil && mode != r.mode() {
		err = fmt.Errorf("the recorded mode is still %s", mode)
	}
	return err
}

// advice returns the repairs of the errors that -check finds in the database.
func (r *round) advice(ctx context.Context) (repairs []string, err error) {
	check, err := r.launch("-check", "-check.format", "json")
	if err != nil {
		return nil, err
	}
	_, err = check.Wait(ctx)
	if err := errors.Join(err, check.Close()); err != nil {
		return nil, err
	}
	var report struct {
		Checks []struct{ Check, Level, Message, Repair string }
	}
	if err := json.Unmarshal([]byte(check.Stdout()), &report); err != nil {
		return nil, fmt.Errorf("parse the output of -check: %w\n%s", err, check.Tail(10))
	}
	for _, finding := range report.Checks {
		// The operator takes the steps of a snapshot from the exit message, which has all of them.
		statement := finding.Repair != "" && !strings.HasPrefix(finding.Repair, "-") && !acceptsSlot(finding.Repair)
		if finding.Level == "error" && statement && !slices.Contains(repairs, finding.Repair) && strings.HasPrefix(finding.Check, "postgresql.") {
			r.note("-check: %s", finding.Message)
			repairs = append(repairs, finding.Repair)
		}
	}
	return repairs, nil
}

// firstStatements returns the SQL of the first step that has commands, or "".
func firstStatements(text string) (string, error) {
	message, err := printed.Parse(text)
	step, _ := message.Choose("")
	return strings.Join(step.All(printed.Statement), "\n"), err
}

// lastAdvice returns the statement in the final error of a relay that has exited, if there is one.
func (r *round) lastAdvice() ([]string, error) {
	for _, one := range r.relays() {
		if one.current().Running() {
			continue
		}
		text := one.lastError()
		sql, err := firstStatements(text)
		if err != nil {
			return nil, err
		}
		// -check prints the other repairs for as long as they are due.
		if strings.HasPrefix(sql, "UPDATE ") || strings.HasPrefix(sql, "SELECT pg_drop_replication_slot(") {
			r.note("exit: %s", text)
			return []string{sql}, nil
		}
	}
	return nil, nil
}

// switchAdvice returns the statement for which a mode switch waits, unless the operator has run it already.
func (r *round) switchAdvice(ctx context.Context) ([]string, error) {
	for _, one := range r.relays() {
		addr, err := one.current().WaitAddr(ctx)
		if err != nil {
			continue
		}
		var status struct {
			Switch struct{ Blocked string } `json:"mode_switch"`
		}
		if _, body, err := procs.Get(ctx, addr, "/status"); err != nil || json.Unmarshal(body, &status) != nil {
			continue
		}
		sql, err := firstStatements(status.Switch.Blocked)
		if err != nil {
			return nil, err
		}
		if sql != "" && !slices.ContainsFunc(r.followed, func(repair string) bool { return strings.Contains(sql, repair) }) {
			r.note("/status: %s", status.Switch.Blocked)
			return []string{sql}, nil
		}
	}
	return nil, nil
}

// listPartitions is the advice for rows that were published under the name of their partition.
const listPartitions = "restart with both names"

// intervene executes the advice and restarts the relays that have exited.
func (r *round) intervene(ctx context.Context, advice []string) error {
	if slices.Contains(advice, listPartitions) {
		r.note("operator: %s", listPartitions)
		r.listsPartitions.Store(true)
		return r.restartRelays(ctx, true)
	}
	if slices.Contains(advice, skipExistingRows) {
		r.note("operator: %s", skipExistingRows)
		r.skipsRows.Store(true)
		return r.restartRelays(ctx, true)
	}
	followed, err := r.followSnapshotAdvice(ctx, advice)
	if err != nil {
		return err
	}
	if followed {
		return r.restartRelays(ctx, true)
	}
	listRetired := false
	for _, repair := range advice {
		r.note("operator: %s", repair)
		r.followed = append(r.followed, repair)
		out, err := r.execute(ctx, repair)
		for attempt := 1; err != nil && strings.Contains(out, "lock timeout") && attempt < maxInterventions; attempt++ {
			out, err = r.execute(ctx, repair)
		}
		// -setup judges the whole database, so it also reports what the other repairs are for.
		if err != nil && (len(advice) == 1 || !strings.Contains(out, "the setup is not complete")) {
			return fmt.Errorf("execute the advice %s: %w\n%s", repair, err, out)
		}
		listRetired = listRetired || strings.TrimSpace(out) == "DELETE 0" // the old table has undelivered rows
	}
	if listRetired {
		r.listsRetired.Store(true)
		if err := r.exec(ctx, `ALTER PUBLICATION outbox_relay SET TABLE `+r.plan.deployment.tableList()+`, `+retired); err != nil {
			return err
		}
	}
	return r.restartRelays(ctx, listRetired)
}

// restartRelays restarts the relays that have exited, or both if they have new options.
func (r *round) restartRelays(ctx context.Context, newOptions bool) error {
	for _, one := range r.relays() {
		if one.current().Running() && !newOptions {
			continue
		}
		code, err := one.stop(ctx)
		if err != nil {
			return err
		}
		if !r.awaitsOperator(code) && !newOptions {
			return fmt.Errorf("a relay exited with code %d; last lines:\n%s", code, one.current().Tail(10))
		}
		if err := one.start(); err != nil {
			return err
		}
	}
	return nil
}

// execute runs a repair, which is SQL or a shell command, and returns its output.
func (r *round) execute(ctx context.Context, repair string) (string, error) {
	if strings.HasPrefix(repair, "SELECT pg_drop_replication_slot(") { // the other relay may have taken the slot over
		return "", r.exec(ctx, dropSlotSQL, r.name)
	}
	dsn := r.stand.postgres.DSN(r.name)
	cmd := exec.CommandContext(ctx, "psql", "-X", "-v", "ON_ERROR_STOP=1", dsn, "-c", repair)
	if printed.RunsRelay(repair) {
		cmd = exec.CommandContext(ctx, "bash", "-o", "pipefail", "-c", repair)
		cmd.Env = append(os.Environ(), "PATH="+r.stand.dir+":"+os.Getenv("PATH"), "ADMIN_URL="+dsn)
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}
