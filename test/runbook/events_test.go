package runbook_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

const (
	smallRequests = "-max.request.size=20000"
	oversized     = 30000 // bytes of padding that exceed smallRequests
)

func (o *operator) eventSQL(key string, version, padding int) string {
	return fmt.Sprintf(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
		VALUES (gen_random_uuid(), '%s', '%s', 'Changed', jsonb_build_object('version', %d, 'text', repeat('x', %d))) RETURNING id::text`,
		o.AggregateType("public"), key, version, padding)
}

// write commits one event, and returns its id.
func (o *operator) write(key string, version, padding int) string {
	o.t.Helper()
	return deployment.Query[string](o.Deployment, o.eventSQL(key, version, padding))
}

// writeOverlapping commits a version and the next one. The writer of the second has begun first and has the
// lower transaction id, as if it had waited for the aggregate's lock. So only the position gives their order.
func (o *operator) writeOverlapping(key string, version int) (lastID string) {
	o.t.Helper()
	ctx := o.Context()
	o.must(pgx.BeginFunc(ctx, o.Connect(), func(second pgx.Tx) error {
		if _, err := second.Exec(ctx, `SELECT pg_current_xact_id()`); err != nil {
			return err
		}
		o.write(key, version, 0)
		return second.QueryRow(ctx, o.eventSQL(key, version+1, 0)).Scan(&lastID)
	}))
	return lastID
}

func (o *operator) awaitEvent(id string) {
	o.t.Helper()
	o.must(o.Consumer.WaitFor(o.Context(), []judge.Committed{{ID: id}}))
}

// versions returns the versions of each key's records, in the order in which a consumer gets them.
func (o *operator) versions() map[string][]int64 {
	o.t.Helper()
	o.must(o.Consumer.ReadAll(o.Context()))
	records := o.Consumer.Records()
	versionOf := map[string]int64{}
	for _, event := range o.Committed() {
		versionOf[event.ID] = event.Seq
	}
	versions := map[string][]int64{}
	for _, r := range records {
		versions[r.Key] = append(versions[r.Key], versionOf[r.ID])
	}
	return versions
}

func (o *operator) requireVersions(key string, want ...int64) {
	o.t.Helper()
	if got := o.versions()[key]; !slices.Equal(got, want) {
		o.t.Fatalf("key %s has the versions %v, want %v", key, got, want)
	}
}

// requireNoDuplicatesExcept fails if a key other than the given ones got an event twice.
func (o *operator) requireNoDuplicatesExcept(keys ...string) {
	o.t.Helper()
	for key, versions := range o.versions() {
		if !slices.Contains(keys, key) && len(slices.Compact(slices.Sorted(slices.Values(versions)))) < len(versions) {
			o.t.Errorf("key %s has duplicates: %v", key, versions)
		}
	}
}

// advised returns the commands of a message that start with a prefix.
func advised(t *testing.T, message, prefix string) string {
	t.Helper()
	var lines []string
	for _, step := range printed.Read(t, message).Steps {
		for _, command := range step.Commands {
			if strings.HasPrefix(command.Text, prefix) {
				lines = append(lines, command.Text)
			}
		}
	}
	if len(lines) == 0 {
		t.Fatalf("no advice that starts with %q in:\n%s", prefix, message)
	}
	return strings.Join(lines, "\n")
}

func requireWords(t *testing.T, output string, words ...string) {
	t.Helper()
	for _, word := range words {
		if !strings.Contains(output, word) {
			t.Fatalf("%q is not in the output:\n%s", word, output)
		}
	}
}
