package debezium_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/config/debezium"
)

const composeEnvironment = "services:\n  worker:\n    environment:\n"

func TestWorkerPropertiesInOneVariable(t *testing.T) {
	t.Parallel()
	const properties = `key.converter.schemas.enable=false
key.converter=org.apache.kafka.connect.json.JsonConverter
group.id=shop
value.converter=org.apache.kafka.connect.json.JsonConverter
value.converter.schemas.enable=false`
	const newline = "\n        "
	block := strings.ReplaceAll(properties, "\n", newline) + "\n"
	item := composeEnvironment + "      - |" + newline
	for name, worker := range map[string]string{
		"list":                       item + "KAFKA_CONNECT_CONFIGURATION=" + newline + block,
		"property on the first line": item + "KAFKA_CONNECT_CONFIGURATION=" + block,
		"list with other variables":  item + "KAFKA_CONNECT_CONFIGURATION=" + newline + block + "      - CONNECT_GROUP_ID=shop\n",
		"another name":               item + "WORKER_PROPERTIES=" + newline + block,
		"map with other variables":   composeEnvironment + "      CONNECT_GROUP_ID: shop\n      KAFKA_CONNECT_CONFIGURATION: |" + newline + block,
		"Kubernetes":                 "env:\n  - name: KAFKA_CONNECT_CONFIGURATION\n    value: |" + newline + block,
		"quoted in a .env file":      `KAFKA_CONNECT_CONFIGURATION="` + properties + `"`,
		"properties after variables": "LOG_DIR=/tmp\n" + properties,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			want := example{flags: []string{
				"key.converter", "json", "key.converter.schemas.enable", "false",
				"value.converter", "json", "value.converter.schemas.enable", "false",
			}}
			want.check(t, debezium.Import(files(bare(), worker)))
		})
	}
}

func TestUnreadConverterSettingsAreNamed(t *testing.T) {
	t.Parallel()
	const worker = composeEnvironment + "      - CONFIG_STORAGE_TOPIC=configs\n"
	for key, file := range map[string]string{
		"VALUE_CONVERTER_SCHEMAS_ENABLE":  worker + "      - VALUE_CONVERTER_SCHEMAS_ENABLE=false\n",
		"value.converter.schemas.enable":  worker + "      - value.converter.schemas.enable=false\n",
		"EXTRA":                           worker + "      - EXTRA=value.converter.basic.auth.user.info=me:hunter2\n",
		"key.converter.schemas.enable":    worker + "x-more:\n  key.converter.schemas.enable: false\n",
		"header.converter.schemas.enable": "group.id=shop\nheader.converter.schemas.enable=false\n",
	} {
		result := debezium.Import(files(bare(), file))
		if said := strings.Join(result.Warnings, "\n"); !strings.Contains(said, key+": not imported") || strings.Contains(said, "hunter2") {
			t.Errorf("want a warning about %s, without its value:\n%s", key, describe(result))
		}
	}
}

// Relays run with these configurations, so importing more of them would change their records and partitions.
func TestCompleteConfigurationKeepsItsRecords(t *testing.T) {
	t.Parallel()
	const (
		json  = "org.apache.kafka.connect.json.JsonConverter"
		block = `      - |
        KAFKA_CONNECT_CONFIGURATION=
        group.id=shop
        key.converter=` + json + `
        key.converter.schemas.enable=false
        header.converter=` + json + `
        producer.compression.type=gzip
`
		schemas = "key.converter.schemas.enable"
	)
	flags := map[string]string{"key.converter": "json", "value.converter": "json"}
	for name, test := range map[string]struct {
		connector, worker string
		given             map[string]string
		keeps, unread     []string
	}{
		"converters in flags": {
			connector: bare(), worker: composeEnvironment + block, given: flags,
			keeps:  []string{schemas, "(unset)", "header.converter", "simple", "compression.type", "gzip"},
			unread: []string{schemas, "header.converter"},
		},
		"converters in the connector": {
			connector: with("header.converter", "(none)"), worker: composeEnvironment + block + "      - CONNECT_GROUP_ID=shop\n",
			keeps:  []string{"header.converter", "simple"},
			unread: []string{"header.converter", "producer.compression.type"},
		},
		"converters in variables": {
			connector: bare(), worker: "CONNECT_KEY_CONVERTER=" + json + "\nCONNECT_VALUE_CONVERTER=" + json + "\n" + schemas + "=false\n",
			keeps:  []string{schemas, "true"},
			unread: []string{schemas},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in := files(test.connector, test.worker)
			in.Given = func(option string) (string, bool) { return test.given[option], test.given[option] != "" }
			result := debezium.Import(in)
			for i, key := range test.unread {
				if len(result.Warnings) != len(test.unread) || !strings.Contains(result.Warnings[i], key+": not imported") {
					t.Errorf("want a warning about %s, got %q", key, result.Warnings)
				}
			}
			want := example{flags: test.keeps, says: "…"}
			want.check(t, result)

			in.Ignore = test.unread
			result = debezium.Import(in)
			want.check(t, result)
			if len(result.Warnings) > 0 {
				t.Errorf("config.ignore leaves the warnings %q", result.Warnings)
			}
		})
	}
}
