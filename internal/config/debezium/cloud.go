package debezium

import (
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
)

// cloudFormatKeys are the options that Confluent Cloud's managed connector has instead of converters.
var cloudFormatKeys = map[string]string{"key.converter": "output.key.format", "value.converter": "output.data.format"}

// refuseCloudFormat names the options that match a managed connector's format. They cannot simply be imported, because
// its configuration leaves out the schema registry.
func (im *importer) refuseCloudFormat(converter string) {
	key := cloudFormatKeys[converter]
	format, ok := im.connector.get(key)
	if !ok {
		im.fail(options.Source{}, "%s is not set; look up the connector's format in Confluent Cloud, and set %s to match", key, repair.Option(converter))
		return
	}
	var advice string
	switch strings.ToUpper(strings.TrimSpace(format.value)) {
	case "STRING":
		advice = "to match it, set " + repair.Setting(converter, "string")
	case "JSON":
		advice = "to match it, set " + repair.Setting(converter, "json") + " and " + repair.Setting(converter+".schemas.enable", "false")
	case "AVRO":
		advice = "to match it, set " + repair.Setting(converter, "avro") + " and " + repair.Option(converter+".schema.registry.url") +
			", with the registry's credentials"
	case "PROTOBUF":
		advice = noProtobuf
	default:
		advice = "the relay can match only AVRO, JSON and STRING; to change the format, set " + repair.Option(converter)
	}
	im.fail(format.src, "the format %s is not imported; %s", format.value, advice)
}
