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
