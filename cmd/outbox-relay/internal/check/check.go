// Package check finds out whether a relay would work as it is configured,
// without reading, making or moving anything. The verdicts are those of the
// packages that do the work; here they get their words.
package check

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outbox-relay/outbox-relay/cmd/internal/daemon"
	"github.com/outbox-relay/outbox-relay/cmd/outbox-relay/internal/relay"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// Config is what a relay would start with.
type Config struct {
	relay.Config // without a producer
	Kafka        kafka.Config
	Targets      router.Targets // topics that rows go to
}

// patience bounds each side's questions, one dead address of several included.
const patience = time.Minute

// Run checks PostgreSQL and Kafka at the same time and returns everything that it
// found, the database first.
func Run(ctx context.Context, c Config) Report {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	c.Replication.Routable = c.Routable
	database, cluster := notes{Config: &c, side: "postgresql."}, notes{Config: &c, side: "kafka."}
	var both sync.WaitGroup
	both.Go(func() { database.postgres(ctx) })
	both.Go(func() { cluster.brokers(ctx) })
	both.Wait()
	cluster.schemas(ctx, database.records)
	// A start stops at the database's first error, and before it asks the brokers.
	return Report{cmp.Or(first(database.found), gravest(cluster.found)), slices.Concat(database.found, cluster.found)}
}

func first(found []Finding) int {
	for _, f := range found {
		if f.Code != 0 {
			return f.Code
		}
	}
	return 0
}

func gravest(found []Finding) (code int) {
	for _, f := range found {
		code = max(code, f.Code)
	}
	return code
}

// schemas judges what the schema registry says to the records of the tables.
func (n *notes) schemas(ctx context.Context, records []router.Record) {
	if n.Registry == nil {
		return
	}
	n.side = "schema.registry"
	for _, v := range n.Registry.Check(ctx, n.Targets.Has, records) {
		if v.Subject == "" {
			n.judge("", v.Err, "%s answers and lets this user in", v.Registry)
			continue
		}
		n.judge(".subject", v.Err, "%s takes what will be sent", v.Subject)
	}
}

// Report is what a check has found.
type Report struct {
	// ExitCode is that of a start: 0 if there is no error, 1 if trying again may help, 2 if the
	// configuration of relay, server or cluster must change, 3 if a person must decide.
	ExitCode int       `json:"exit_code"`
	Checks   []Finding `json:"checks"` // in the order in which a start depends on them
}

// Level says how a finding matters.
type Level string

// The levels.
const (
	OK      Level = "ok"
	Warning Level = "warning" // a start would succeed
	Error   Level = "error"   // a start would fail, or send nothing
)

// Finding is the result of one check.
type Finding struct {
	Check   string `json:"check"` // postgresql.slot
	Level   Level  `json:"level"`
	Message string `json:"message"`
	Repair  string `json:"repair,omitempty"` // SQL, a command or an option that mends it
	Then    string `json:"then,omitempty"`   // what must follow, for instance a restart
	Code    int    `json:"exit_code"`        // that a start would end with, or keep trying with (1); 0 unless an error
}

// Text writes one line for each finding.
func (r *Report) Text(w io.Writer) error {
	for _, f := range r.Checks {
		line := fmt.Sprintf("%-7s  %-22s  %s", f.Level, f.Check, f.Message)
		if f.Repair != "" {
			line += "; repair: " + f.Repair
		}
		if f.Then != "" {
			line += "; then " + f.Then
		}
		if _, err := fmt.Fprintln(w, line); err != nil {
			return err
		}
	}
	return nil
}

// JSON writes the report as one object.
func (r *Report) JSON(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false) // people read it
	return e.Encode(r)
}

// notes collects the findings of one side.
type notes struct {
	*Config
	side    string // begins the names of its checks
	lenient bool   // a start does not stop at errors: they are warnings
	found   []Finding
	records []router.Record // with the schemas of the tables
}

func (n *notes) add(f Finding) {
	f.Check = n.side + f.Check
	f.Message = oneLine(f.Message)
	if n.lenient && f.Level == Error {
		f.Level, f.Code = Warning, 0
	}
	n.found = append(n.found, f)
}

// oneLine joins the lines of a message: pgx tells every attempt, and some of them alike.
func oneLine(text string) string {
	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	return strings.ReplaceAll(strings.Join(slices.Compact(lines), "; "), ":; ", ": ")
}

func (n *notes) ok(check, format string, args ...any) {
	n.add(Finding{Check: check, Level: OK, Message: fmt.Sprintf(format, args...)})
}

// warn is for what works, but not as it should. repair may be empty.
func (n *notes) warn(check, repair, format string, args ...any) {
	f := Finding{Check: check, Level: Warning, Message: fmt.Sprintf(format, args...), Repair: repair}
	if strings.HasPrefix(repair, alterSystem) { // which allows no other statement beside it
		f.Then = "SELECT pg_reload_conf()"
	}
	n.add(f)
}

// fail notes an error, or each of those that are joined in it. Their way out is repair,
// unless they have one of their own.
func (n *notes) fail(check string, err error, repair ...string) {
	for _, e := range daemon.Apart(err) {
		f := Finding{Check: check, Level: Error, Message: e.Error(), Code: relay.ExitCode(err), Repair: strings.Join(repair, "")}
		var mend *replication.Remedy
		if errors.As(e, &mend) {
			f.Message, f.Repair, f.Then = mend.Err.Error(), strings.Join(mend.SQL, "; "), mend.Then
			if f.Repair == "" {
				f.Repair = mend.Start
			}
		}
		n.add(f)
	}
}

// judge notes an error, or that there is none.
func (n *notes) judge(check string, err error, format string, args ...any) {
	if err != nil {
		n.fail(check, err)
		return
	}
	n.ok(check, format, args...)
}
