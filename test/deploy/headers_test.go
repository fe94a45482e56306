package deploy_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.yaml.in/yaml/v3"

	"github.com/outbox-relay/outbox-relay/test/harness/helm"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// chartOptions returns the outbox.conf that the chart renders for these values.
func chartOptions(t *testing.T, values string) string {
	t.Helper()
	for document := range strings.SplitSeq(helm.Template(t, filepath.Join(root, "deploy/helm/outbox-relay"), values), "---\n") {
		var object struct{ Data map[string]string }
		if err := yaml.Unmarshal([]byte(document), &object); err != nil {
			t.Fatal(err)
		}
		if options, found := object.Data["outbox.conf"]; found {
			return options
		}
	}
	t.Fatal("the chart renders no outbox.conf")
	return ""
}

// relayWithFile sets up the database with a file of options, and returns the record of the row that insert writes.
func relayWithFile(t *testing.T, db *pgtest.DB, options, insert string) *kgo.Record {
	t.Helper()
	const topic = "outbox.event.Order"
	bootstrap, _ := kafkatest.NewFake(t, 1, []string{topic})
	args := []string{
		"-config", writeFile(t, filepath.Join(t.TempDir(), "outbox.conf"), options), "-web.listen-address=127.0.0.1:0",
		"-database.url", db.DSN, "-database.password.file=", "-setup.application.role=", "-slot.name", db.Name, "-bootstrap.servers", bootstrap,
	}
	proctest.Launch(t, procs.Config{Args: slices.Concat(args, []string{"-setup"})}).MustEnd(t, 0)
	defer proctest.Launch(t, procs.Config{Args: args}).Streaming(t).Stop(t)
	db.Exec(t, insert)
	return kafkatest.Read(t, strings.Split(bootstrap, ","), kafkatest.Count(1), topic)[0]
}

// optionsOf returns the default options of a platform.
func optionsOf(t *testing.T, platform string) string {
	t.Helper()
	if platform == "helm" {
		return chartOptions(t, "{}")
	}
	return read(t, filepath.Join("deploy", platform, "outbox.conf"))
}

func TestNewInstallationSendsTypeAndHeaders(t *testing.T) {
	t.Parallel()
	for _, platform := range []string{"systemd", "kubernetes", "compose", "helm"} {
		t.Run(platform, func(t *testing.T) {
			t.Parallel()
			options := optionsOf(t, platform)
			record := relayWithFile(t, pgtest.NewDB(t), options,
				`INSERT INTO outbox (aggregatetype, aggregateid, type, payload, headers) VALUES ('Order', '7', 'Placed', '{}', '{"tenant": "acme"}')`)
			if kafkatest.Header(record, "eventType") != "Placed" || kafkatest.Header(record, "tenant") != "acme" {
				t.Errorf("the record has the headers %s", record.Headers)
			}
		})
	}
}

// On these platforms, an upgrade can replace the options.
func TestUpgradeAcceptsATableWithoutTypeAndHeaders(t *testing.T) {
	t.Parallel()
	for _, platform := range []string{"kubernetes", "helm"} {
		t.Run(platform, func(t *testing.T) {
			t.Parallel()
			options, db := optionsOf(t, platform), pgtest.NewDB(t)
			db.Exec(t, `CREATE TABLE outbox (id uuid PRIMARY KEY, aggregatetype text NOT NULL, aggregateid text NOT NULL, payload jsonb)`)
			record := relayWithFile(t, db, options, `INSERT INTO outbox VALUES (gen_random_uuid(), 'Order', '7', '{}')`)
			if len(record.Headers) != 1 || kafkatest.Header(record, "id") == "" {
				t.Errorf("the record has the headers %s, want only id", record.Headers)
			}
		})
	}
}

func TestChartKeepsTheUsersChoiceOfHeaders(t *testing.T) {
	t.Parallel()
	for _, values := range []string{
		`relay: {table.fields.additional.placement: ""}`,
		`relay: {table: {fields: {additional: {placement: "kind:header"}}}}`,
		`relay: {table.field.event.headers: context}`,
		`env: [{name: OUTBOX_RELAY_TABLE_FIELDS_ADDITIONAL_PLACEMENT, value: "kind:header"}]`,
	} {
		options := chartOptions(t, values)
		if strings.Contains(options, "eventType") || strings.Contains(options, "=headers") || strings.Contains(options, "missing=ignore") {
			t.Errorf("%s gives:\n%s", values, options)
		}
	}
}
