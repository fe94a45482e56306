package main

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
)

// skipExistingRows is the answer for a new table whose older rows have been sent.
const skipExistingRows = "-snapshot.mode no_data"

// existingRowsAdvice answers the question about a table that has replaced the outbox. The operator first lets the relay
// read that table. Only a table that has the drained outbox as its partition may need more, because the slot lacks those rows.
func (r *round) existingRowsAdvice(ctx context.Context) ([]string, error) {
	if !r.plan.has(func(k *kind) bool { return k.replaces }) {
		return nil, nil
	}
	for _, one := range r.relays() {
		question := one.tableProblems(ctx)
		if !strings.Contains(question, skipExistingRows) {
			continue
		}
		grant, err := firstStatements(question)
		switch {
		case err != nil:
			return nil, err
		case grant != "" && !slices.Contains(r.followed, grant):
			r.note("question: %s", question)
			return []string{grant}, nil
		case grant == "" && r.plan.draws(tableBecomesPartition):
			r.note("question: %s", question)
			return []string{skipExistingRows}, nil
		}
	}
	return nil, nil
}

// tableProblems returns what the relay says about its tables, or why it has exited. It returns "" if the relay does not answer.
func (r *relay) tableProblems(ctx context.Context) string {
	proc := r.current()
	if !proc.Running() {
		return r.lastError()
	}
	addr, err := proc.WaitAddr(ctx)
	if err != nil {
		return ""
	}
	var status struct {
		Catalog struct{ Tables string }
	}
	if _, body, err := procs.Get(ctx, addr, "/status"); err != nil || json.Unmarshal(body, &status) != nil {
		return ""
	}
	return status.Catalog.Tables
}
