package debezium

import (
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
)

// sides are what converters are for.
var sides = []string{"key", "value", "header"}

func isSide(s string) bool { return s == "key" || s == "value" || s == "header" }

const (
	jsonConverter = "org.apache.kafka.connect.json.JsonConverter"
	avroConverter = "io.confluent.connect.avro.AvroConverter"
)

// classes are the converters that the relay has, by the class that a configuration names. An option of a converter says
// in the table of options which of them has it (converterOptions).
var classes = map[string]string{
	jsonConverter: "json",
	"org.apache.kafka.connect.storage.StringConverter":       "string",
	"org.apache.kafka.connect.converters.ByteArrayConverter": "bytearray",
	"org.apache.kafka.connect.storage.SimpleHeaderConverter": "simple",
	"io.debezium.converters.BinaryDataConverter":             "binary",
	"io.debezium.converters.ByteBufferConverter":             "binary", // its name until 1.9
	avroConverter: "avro",
}

// formats are the converters behind Debezium Server's formats.
var formats = map[string]string{"json": "json", "jsonbytearray": "json", "simplestring": "string", "binary": "binary"}

// formatOf returns the converter behind a format of Debezium Server, or why there is none.
func formatOf(word string) (short, reason string) {
	return formats[strings.TrimSpace(word)], "unsupported format; the relay supports json, jsonbytearray, simplestring and binary"
}

// foreignClasses are reasons for classes that are known and not to be had, by a part of their names.
var foreignClasses = []struct{ part, reason string }{
	{"io.debezium.converters.CloudEventsConverter", "this converter is not supported; to send CloudEvents in binary mode, see docs/go.md#cloudevents"},
	{"io.debezium.converters.ByteArrayConverter", "it passes bytea columns to its delegate; for bytea, use BinaryDataConverter (binary) or Kafka's own ByteArrayConverter (bytearray)"},
	{"Serializer", "this is a producer serializer, not a converter; Connect would not start with it"},
	{"apicurio", "Apicurio's wire format is not supported; with its registry, use " + avroConverter + ", with schema.registry.url=http://REGISTRY/apis/ccompat/v7"},
	{"Protobuf", noProtobuf}, {"JsonSchema", "JSON Schema is not supported; " + instead},
	{"schemaregistry", "this registry is not supported; " + instead}, {"Avro", "unsupported converter class; " + instead},
}

const noProtobuf = "the relay does not convert rows to Protobuf; serialize the message in the application and send it with the bytearray converter, " +
	"see docs/avro.md#protobuf-with-a-schema-registry"

const instead = "for a schema registry, use " + avroConverter + " with a Confluent-compatible registry"

// ConverterName returns the short name of a converter's class, or the text itself if it is no class that the relay has.
func ConverterName(text string) string {
	if short, _ := converterOf(text); short != "" {
		return short
	}
	return text
}

// simpleName is a class's name without its package.
func simpleName(class string) string { return class[strings.LastIndexByte(class, '.')+1:] }

// converterOf returns the short name of a class, also where only the last part of it is written, which Connect takes for
// an alias; or why there is none.
func converterOf(class string) (short, reason string) {
	class = strings.TrimSpace(class)
	for name, short := range classes {
		simple := simpleName(name)
		alias := strings.TrimSuffix(strings.TrimSuffix(simple, "HeaderConverter"), "Converter")
		switch class {
		case name, simple, alias, short:
			return short, ""
		}
	}
	for _, f := range foreignClasses {
		if strings.Contains(class, f.part) {
			return "", f.reason
		}
	}
	for name := range classes {
		if simpleName(name) == simpleName(class) {
			return "", "unknown class; did you mean " + name + "?"
		}
	}
	return "", "unsupported converter class"
}

// readConverters decides how keys, values and headers become bytes.
func (im *importer) readConverters() {
	var missing []string
	for _, side := range sides {
		switch {
		case im.readConverter(side):
		case im.cloud:
			im.refuseCloudFormat(side + ".converter")
		default:
			missing = append(missing, side+".converter")
		}
	}
	if len(missing) > 0 {
		im.refuseMissing(missing)
	}
}

// readConverter takes the connector's converter with the connector's options, or else the worker's with the worker's:
// Connect never mixes the two. It reports false if nobody here knows the converter.
func (im *importer) readConverter(side string) bool {
	name := side + ".converter"
	own := im.connector.under(name + ".")
	class, ok := im.connector.get(name)
	if !ok && im.server {
		class, ok = setting{value: "json", src: defaultOf("Debezium Server")}, true
	}
	if ok {
		im.converter(side, class, own)
		return true
	}
	for s := range own.each {
		im.ignore(s, "Connect ignores it unless the connector also sets "+name)
	}
	if class, ok := im.worker.get(name); ok {
		im.converter(side, class, im.worker.under(name+"."))
		return true
	}
	for s := range im.worker.under(name + ".").each {
		if !im.given(name + "." + s.key) {
			im.warnUnread(s.src, "the worker's configuration does not set "+name)
		}
	}
	if side != "header" {
		return im.given(name)
	}
	im.setDefault(name, "simple", "Kafka Connect")
	if len(im.worker.keys) == 0 && !im.given(name) {
		im.notice(options.Source{}, "header.converter is not set; using Connect's default, simple. If the worker overrides it, add the worker's file with %s",
			repair.Option("config"))
	}
	return true
}

// warnUnread names a worker's setting that has no effect, unless the user has chosen to ignore it.
func (im *importer) warnUnread(src options.Source, why string) {
	if !slices.Contains(im.in.Ignore, src.Key) {
		im.warn(src, "not imported, because %s. If the worker uses it, the relay's records and partitions can differ from Debezium's. "+
			"To match Debezium, give the relay the same option. To keep the relay's records as they are, add its name to %s", why, repair.Option("config.ignore"))
	}
}

// refuseMissing says what decides where the worker does in Connect, and what the usual worker has.
func (im *importer) refuseMissing(names []string) {
	im.fail(options.Source{}, "%s: not set, so the connector inherits it from the Kafka Connect worker, but no given file sets it for the worker. "+
		"Strimzi and the debezium/connect image (see its KEY_CONVERTER and VALUE_CONVERTER) default to JsonConverter with schemas; to match that, add %s=json. "+
		"Otherwise pass the worker's properties or compose file with a second %s. Do not guess: another converter changes the records, and moves keys to other partitions",
		strings.Join(names, " and "), joinOptions(names, "=json "), repair.Option("config"))
}

// converter makes the flags of one converter.
func (im *importer) converter(side string, class setting, own *layer) {
	known := converterOf
	if other, ok := own.get("class"); ok { // of Debezium Server, in the place of json's
		class = other
	} else if im.server {
		known = formatOf
	}
	flag := side + ".converter"
	value, err := im.resolve(class, nil)
	if err != nil {
		im.lacks(flag, class, err)
		return
	}
	short, reason := known(value)
	if side == "header" && (short == "bytearray" || short == "binary") {
		short, reason = "", "as a header converter it only accepts bytea, and fails on other headers such as __debezium.context.*"
	}
	if short == "" {
		im.refuse(class.src, []string{flag}, "%s: %s", value, reason)
	} else {
		im.setFlag(flag, short, class.src)
	}
	im.converterOptions(side, own)
}

// converterOptions reads what stands under a converter's name. Without a converter it only looks for unknown keys.
func (im *importer) converterOptions(side string, own *layer) {
	short, _ := im.value(side + ".converter")
	prefix := side + ".converter."
	own = canonicalRegistryKeys(own)
	for s := range own.each {
		o := im.find(s.key, Converter)
		switch {
		case s.key == "class": // see converter
		case o == nil:
			im.ignore(s, "")
		case short == "" || !o.isFor(side):
		case o.Of != "" && o.Of != short && o.Status != Honored: // This converter does not read it.
		case o.Status != Honored:
			im.judge(o, s)
		case o.Flag == noFlag:
		case o.Of == short: // many configurations set schemas.enable for converters that have no schemas
			honored := *o
			honored.Flag = prefix + o.flag()
			im.apply(&honored, s)
		}
	}
	if short == "avro" {
		im.readRequestHeaders(prefix, own)
		im.readInheritedCredentials(prefix, own)
	}
	if short == "json" {
		im.setDefault(prefix+"schemas.enable", "true", "Kafka Connect")
	}
	delegate := prefix + "delegate.converter.type"
	if name, _ := im.value(delegate); name == "json" {
		im.setDefault(delegate+".schemas.enable", "true", "Kafka Connect")
	} else {
		delete(im.flags, delegate+".schemas.enable")
	}
}

// readDelegate translates the class behind BinaryDataConverter.
func (im *importer) readDelegate(o *Option, s setting) {
	value, err := im.resolve(s, nil)
	if err != nil {
		im.lacks(o.flag(), s, err)
		return
	}
	short, reason := converterOf(value)
	if short == "binary" || short == "bytearray" {
		short, reason = "", "it cannot be the delegate of BinaryDataConverter"
	}
	if short == "" {
		im.refuse(s.src, []string{o.flag()}, "%s: %s", value, reason)
		return
	}
	im.setFlag(o.flag(), short, s.src)
}
