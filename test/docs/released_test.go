package docs_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
)

// answers lists what a reader looks for on each page that a message, alert or deployment file names.
// Released files cannot be changed any more, so each of these pages must keep its topic.
var answers = map[string][]string{
	"deploy/README.md":                {"short-lived password", "replication slot"},
	"docs/avro.md":                    {"## Protobuf with a schema registry"},
	"docs/compatibility.md":           {"Debezium"},
	"docs/configuration.md":           {"## outbox-relay", "## outbox-pruner"},
	"docs/design/audit.md":            {"## Resending dead letters"},
	"docs/design/setup.md":            {"## Changing the position column", "## A publication without its slot"},
	"docs/go.md":                      {"## Embedding"},
	"docs/incidents.md":               {"## An event cannot be sent", "### Skipping an event", "## Dead letters"},
	"docs/kafka.md":                   {"kafka-cluster:Connect"},
	"docs/limits.md":                  {"-max.row.size", "## Memory and queues"},
	"docs/metrics.md":                 {"outbox_relay_ready", "outbox_pruner_rows_deleted_total"},
	"docs/migrating-from-debezium.md": {"## A connector that uses decoderbufs"},
	"docs/outbox-table.md":            {"## Older rows that do not fit"},
	"docs/polling.md":                 {"## Changing or replacing the table"},
	"docs/postgresql.md":              {"design/takeover.md#session-settings"},
	"docs/pruner.md":                  {"## Rows without proof", "## Several relays on one outbox"},
	"docs/recipes.md":                 {"## Adding an aggregate type", "## Partitioning an existing outbox"},
	"docs/recovery.md":                {"## Manual recovery"},
	"docs/runbook.md":                 {"### OutboxRelaySlotLost", "recovery.md#manual-recovery"},
	"docs/setup.md":                   {"## A publication of its own"},
	"docs/sharding.md":                {"## Migrating to one slot", "## Changing the shard count"},
	"docs/upgrading.md":               {"sharding.md#migrating-to-one-slot"},
}

// exporterToolkitPage is a page of another project.
const exporterToolkitPage = "docs/web-configuration.md"

func TestReleasedLinksLeadToTheirAnswer(t *testing.T) {
	t.Parallel()
	for page, phrases := range answers {
		for _, phrase := range phrases {
			if !strings.Contains(read(t, page).prose, phrase) {
				t.Errorf("%s no longer has %q", page, phrase)
			}
		}
	}
}

// TestNamedPagesAndSectionsExist searches every release, and the current commit, for references to the manual.
func TestNamedPagesAndSectionsExist(t *testing.T) {
	t.Parallel()
	const current release.Version = "HEAD"
	for _, version := range append([]release.Version{current}, release.All...) {
		for _, target := range manualReferences(t, version) {
			page, section, _ := strings.Cut(target, "#")
			if page == exporterToolkitPage {
				continue
			}
			if sections := read(t, page).anchors(); section != "" && !sections[section] {
				t.Errorf("%s names %s: there is no such section", version, target)
			}
			if answers[page] == nil {
				t.Errorf("%s names %s: add what its readers need to answers", version, page)
			}
		}
	}
}

// manualReferences returns the pages and sections that a commit names outside its tests and its manual.
func manualReferences(t *testing.T, version release.Version) []string {
	t.Helper()
	if err := exec.CommandContext(t.Context(), "git", "cat-file", "-e", string(version)+"^{commit}").Run(); err != nil {
		need.Missing(t, "%s is not in the git history (run git fetch --unshallow): %v", version, err)
	}
	out, err := exec.CommandContext(t.Context(), "git", "-C", root, "grep", "-IohE", "--no-line-number", "--no-color",
		`(docs|deploy)/[A-Za-z/-]+\.md(#[a-z0-9_-]+)?`, string(version), "--", ":!*.md", ":!*_test.go", ":!test").Output()
	if err != nil { // git also fails if nothing matches
		t.Fatalf("search %s: %v", version, err)
	}
	return slices.Compact(slices.Sorted(strings.FieldsSeq(string(out))))
}
