package debezium_test

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/config/debezium"
)

// Kubernetes and Compose accept these constructs, although YAML 1.2 does not. go.yaml.in/yaml/v4 rejects them.
func TestYAMLOutsideTheSpecification(t *testing.T) {
	t.Parallel()
	connector := "kind: KafkaConnector\nspec:\n  class: io.debezium.connector.postgresql.PostgresConnector\n  config: " + with() + "\n"
	want := describe(debezium.Import(files(connector)))
	for name, addition := range map[string]string{
		"dash in a flow sequence":   "command: [kubectl, apply, -f, -]\n",
		"comment without a space":   "note: \"a\"# b\n",
		"flow map indented too low": "x:\n  y:\n    z: {a: b,\n  c: d}\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			result := debezium.Import(files(connector + addition))
			(&example{says: "…"}).check(t, result)
			if got := describe(result); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}
