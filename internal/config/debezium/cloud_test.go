package debezium_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/config/debezium"
)

func TestConfluentCloudFormats(t *testing.T) {
	t.Parallel()
	for format, want := range map[string]string{
		"AVRO":     "-value.converter avro and -value.converter.schema.registry.url",
		"JSON":     "-value.converter json and -value.converter.schemas.enable=false",
		"STRING":   "-value.converter string",
		"PROTOBUF": "serialize the message in the application",
		"JSON_SR":  "can match only AVRO, JSON and STRING",
		"(none)":   "output.data.format is not set",
	} {
		in := files(with("connector.class", "PostgresCdcSourceV2", "plugin.name", "(none)", "value.converter", "(none)", "output.data.format", format))
		res := debezium.Import(in)
		if len(res.Refusals) != 1 || !strings.Contains(res.Refusals[0].Error(), want) || strings.Contains(fmt.Sprint(res.Notices), "decoderbufs") {
			t.Errorf("%s: want one refusal with %q, and no notice about the plugin:\n%s", format, want, describe(res))
		}
		in.Given = func(name string) (string, bool) { return "string", name == "value.converter" }
		if res := debezium.Import(in); len(res.Refusals) > 0 {
			t.Errorf("%s: with a converter: %v", format, res.Refusals)
		}
	}
}
