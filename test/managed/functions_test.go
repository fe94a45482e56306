package managed_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

var functionCall = regexp.MustCompile(`\b(pg_\w*(?:wal|replay|recovery|control|slot|current_xact|snapshot|postmaster)\w*)\(`)

// calledFunctions returns the WAL, slot and control functions in the product's source.
func calledFunctions(t *testing.T) []string {
	t.Helper()
	found := map[string]bool{}
	for _, root := range []string{"../../internal", "../../replication"} {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			for _, match := range functionCall.FindAllSubmatch(text, -1) {
				found[string(match[1])] = true
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// essential are the functions without which no release has streamed, by whether slot recovery is on.
var essential = map[bool][]string{
	false: {"pg_is_in_recovery", "pg_current_wal_lsn", "pg_postmaster_start_time"},
	true:  {"pg_is_in_recovery", "pg_current_wal_lsn", "pg_postmaster_start_time", "pg_current_wal_insert_lsn"},
}

// Either the journey passes, or both -check and the log of the affected program name the function.
func TestEachRejectedFunctionIsHarmlessOrNamed(t *testing.T) {
	t.Parallel()
	for _, function := range calledFunctions(t) {
		for _, recovers := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/slot.recover=%t", function, recovers), func(t *testing.T) {
				t.Parallel()
				d := deployment.Recommended(t, deployment.Config{FakeKafka: true, Options: []string{fmt.Sprint("slot.recover=", recovers)}})
				if !deployment.Query[bool](d, `SELECT EXISTS (SELECT FROM pg_proc WHERE proname = $1)`, function) {
					t.Skip("this version of PostgreSQL lacks the function")
				}
				first := d.Relay().Listening(t)
				d.Await(`SELECT count(*) > 0 FROM outbox_relay WHERE owner LIKE '% streaming from %' AND version > 0`)
				first.Stop(t)
				deployment.DB(d.Server).RejectFunctions(t, "^"+function+"$")
				t.Log("result:", journeyWithout(t, d, function, recovers))
			})
		}
	}
}

func journeyWithout(t *testing.T, d *deployment.Deployment, function string, recovers bool) (result string) {
	t.Helper()
	essential := slices.Contains(essential[recovers], function)
	names := func(output string) bool { return strings.Contains(output, function+"()") }
	check, code := d.Shell("outbox-relay -config outbox.conf -check")
	relay := d.Relay()
	if names(check) {
		if _, err := relay.WaitLog(d.Context(), 0, names); err != nil {
			t.Fatalf("only -check names the function: %v", err)
		}
	} else if code != 0 || essential {
		t.Fatalf("-check exits with %d, and does not name the function:\n%s", code, check)
	}
	if essential {
		return "the relay cannot stream, and names it"
	}
	d.Exec(d.InsertSQL())
	d.AwaitDelivery()
	if names(check) {
		return "the relay delivers, and names it in a warning"
	}

	pruned, pass := prunes(t, d)
	if !pruned {
		if check, _ := d.Shell("outbox-pruner -config outbox.conf -check"); !names(check) || !names(pass) {
			t.Fatalf("the pruner fails, and does not name the function:\n%s\n%s", pass, check)
		}
	}
	relay.Stop(t)
	if _, err := relay.WaitLog(d.Context(), 0, procs.Field("level", "error")); err == nil {
		t.Errorf("the relay has logged an error:\n%s", relay.Tail(20))
	}
	replaceSlot(t, d, function, recovers)
	if !pruned {
		return "the relay delivers; the pruner fails, and names it"
	}
	return "the journey passes"
}

// replaceSlot skips an event, which the relay must then recover or report.
func replaceSlot(t *testing.T, d *deployment.Deployment, rejected string, recovers bool) {
	t.Helper()
	d.Exec(d.InsertSQL())
	d.DropSlot()
	d.Exec(strings.Replace(`SELECT pg_create_logical_replication_slot('outbox_relay', 'pgoutput')`, rejected, "original_"+rejected, 1))
	relay := d.Relay()
	if !recovers {
		relay.MustEnd(t, 3, "another program recreated, advanced or read the slot")
		return
	}
	relay.Await(t, 0, "slot recovery complete")
	d.AwaitDelivery()
}

// prunes reports whether the pruner deletes a delivered row, or else returns the output with which it fails.
func prunes(t *testing.T, d *deployment.Deployment) (pruned bool, output string) {
	t.Helper()
	wait.Until(t, deployment.Timeout, "the pruner deletes a row or fails", func(context.Context) error {
		var code int
		output, code = d.Shell("outbox-pruner -config outbox.conf -once")
		pruned = code == 0 && deployment.Query[bool](d, `SELECT (SELECT count(*) FROM outbox) < (SELECT count(*) FROM audit.ledger)`)
		if pruned || code != 0 {
			return nil
		}
		d.Exec(d.InsertSQL())
		d.AwaitDelivery()
		return errors.New(output)
	})
	return pruned, output
}
