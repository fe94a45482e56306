package debezium_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/config/debezium"
)

func TestConverters(t *testing.T) {
	t.Parallel()
	const v = "value.converter"
	for _, test := range []struct {
		name    string
		options []string
		want    []string // flags, or a refusal that begins with !
	}{
		{"string", []string{v, "org.apache.kafka.connect.storage.StringConverter", v + ".schemas.enable", "false"}, []string{v, "string", v + ".schemas.enable", "(unset)"}},
		{"json", []string{v, "org.apache.kafka.connect.json.JsonConverter"}, []string{v, "json", v + ".schemas.enable", "true"}},
		{"json without schemas", []string{v, "org.apache.kafka.connect.json.JsonConverter", v + ".schemas.enable", "false"}, []string{v, "json", v + ".schemas.enable", "false"}},
		{"json with decimals", []string{v, "JsonConverter", v + ".decimal.format", "NUMERIC"}, []string{v, "json", v + ".decimal.format", "NUMERIC"}},
		{"alias", []string{v, "Json"}, []string{v, "json"}},
		{"bytearray", []string{v, "org.apache.kafka.connect.converters.ByteArrayConverter"}, []string{v, "bytearray"}},
		{"binary", []string{v, "io.debezium.converters.BinaryDataConverter"}, []string{v, "binary", v + ".delegate.converter.type", "(unset)"}},
		{"binary with json", []string{v, "io.debezium.converters.BinaryDataConverter", v + ".delegate.converter.type", "org.apache.kafka.connect.json.JsonConverter"},
			[]string{v, "binary", v + ".delegate.converter.type", "json", v + ".delegate.converter.type.schemas.enable", "true"}},
		{"binary with json without schemas", []string{v, "io.debezium.converters.ByteBufferConverter", v + ".delegate.converter.type", "JsonConverter", v + ".delegate.converter.type.schemas.enable", "false"},
			[]string{v, "binary", v + ".delegate.converter.type", "json", v + ".delegate.converter.type.schemas.enable", "false"}},
		{"binary with string", []string{v, "BinaryDataConverter", v + ".delegate.converter.type", "StringConverter", v + ".delegate.converter.type.schemas.enable", "false"},
			[]string{v, "binary", v + ".delegate.converter.type", "string", v + ".delegate.converter.type.schemas.enable", "(unset)"}},
		{"header string", []string{"header.converter", "org.apache.kafka.connect.storage.StringConverter"}, []string{"header.converter", "string"}},
		{"header simple", []string{"header.converter", "org.apache.kafka.connect.storage.SimpleHeaderConverter"}, []string{"header.converter", "simple"}},
		{"header json", []string{"header.converter", "JsonConverter", "header.converter.schemas.enable", "false"}, []string{"header.converter", "json", "header.converter.schemas.enable", "false"}},

		{"Avro", []string{v, "io.confluent.connect.avro.AvroConverter", v + ".schema.registry.url", "http://r", v + ".value.subject.name.strategy", "RecordNameStrategy", v + ".key.subject.name.strategy", "x"},
			[]string{v, "avro", v + ".schema.registry.url", "http://r", v + ".value.subject.name.strategy", "RecordNameStrategy", v + ".key.subject.name.strategy", "(unset)"}},
		{"Avro with ids in headers", []string{v, "io.confluent.connect.avro.AvroConverter", v + ".value.schema.id.serializer", "io.confluent.kafka.serializers.schema.id.HeaderSchemaIdSerializer"}, []string{"!not in a header"}},
		{"text with a registry", []string{v, "StringConverter", v + ".schema.registry.url", "http://r"}, []string{v, "string", v + ".schema.registry.url", "(unset)"}},
		{"Protobuf", []string{"key.converter", "io.confluent.connect.protobuf.ProtobufConverter"}, []string{"!docs/avro.md#protobuf-with-a-schema-registry"}},
		{"JSON Schema", []string{"key.converter", "io.confluent.connect.json.JsonSchemaConverter"}, []string{"!JSON Schema is not supported; for a schema registry"}},
		{"Apicurio", []string{v, "io.apicurio.registry.utils.converter.AvroConverter"}, []string{"!/apis/ccompat/v7"}},
		{"CloudEvents", []string{v, "io.debezium.converters.CloudEventsConverter"}, []string{"!CloudEvents"}},
		{"serializer", []string{v, "org.apache.kafka.common.serialization.StringSerializer"}, []string{"!not a converter"}},
		{"Debezium's byte arrays", []string{v, "io.debezium.converters.ByteArrayConverter"}, []string{"!BinaryDataConverter (binary)"}},
		{"wrong package", []string{v, "com.example.StringConverter"}, []string{"!did you mean org.apache.kafka.connect.storage.StringConverter?"}},
		{"numbers", []string{v, "org.apache.kafka.connect.converters.LongConverter"}, []string{"!unsupported converter class"}},
		{"own class", []string{v, "com.example.Own"}, []string{"!unsupported converter class"}},
		{"delegate of registry", []string{v, "BinaryDataConverter", v + ".delegate.converter.type", "io.confluent.connect.avro.AvroConverter", v + ".delegate.converter.type.schema.registry.url", "http://r"}, []string{v, "binary", v + ".delegate.converter.type", "avro"}},
		{"delegate of itself", []string{v, "BinaryDataConverter", v + ".delegate.converter.type", "BinaryDataConverter"}, []string{"!cannot be the delegate"}},
		{"encoding", []string{v + ".converter.encoding", "ISO-8859-1"}, []string{"!only UTF-8"}},
		{"header decimals", []string{"header.converter", "JsonConverter", "header.converter.decimal.format", "NUMERIC"}, []string{"header.converter.decimal.format", "NUMERIC"}},
		{"header of bytes", []string{"header.converter", "io.debezium.converters.BinaryDataConverter"}, []string{"!only accepts bytea"}},
		{"string with decimals", []string{v + ".decimal.format", "NUMERIC"}, []string{v + ".decimal.format", "(unset)"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			e := example{flags: test.want}
			if strings.HasPrefix(test.want[0], "!") {
				e = example{says: test.want[0]}
			}
			e.check(t, debezium.Import(files(with(test.options...))))
		})
	}
}
