package debezium

import (
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

// readProviders learns from the worker how its config providers are called.
func (im *importer) readProviders() {
	for s := range im.worker.under("config.providers.").each {
		if name, ok := strings.CutSuffix(s.key, ".class"); ok {
			im.names.providers[name] = providerClasses[s.value] // foreign if it is another class
		}
	}
}

// readWorker takes what a worker's file says beyond the converters.
func (im *importer) readWorker() {
	for s := range im.worker.under("producer.").each {
		im.producer.setDefault(s) // what the connector overrides is set already
	}
	im.read(&im.worker, Worker)
}

// readBrokers gives the worker's brokers to its producers.
func (im *importer) readBrokers(_ *Option, s setting) { im.producer.setDefault(s) }

// readServer spreads Debezium Server's keys over the layers as the server itself does: what follows debezium.source. is
// the connector's, debezium.transforms and debezium.predicates beat their twins under debezium.source, and
// debezium.format.* are options of converters.
func (im *importer) readServer(all *layer) {
	im.producer = *all.under("debezium.sink.kafka.producer.")
	for s := range all.under("debezium.source.").each {
		switch side, converter := strings.CutSuffix(s.key, ".converter"); {
		case strings.HasPrefix(s.key, "converter."): // options of all converters: see readFormats
		case converter && isSide(side): // see below
		default:
			im.connector.set(s)
		}
	}
	for _, list := range []string{"transforms", "predicates"} {
		for s := range all.under("debezium." + list + ".").each {
			s.key = list + "." + s.key
			if !all.has("debezium." + list) {
				im.ignore(s, "Debezium Server does not read it without debezium."+list)
				continue
			}
			im.connector.set(s)
		}
		if s, ok := all.get("debezium." + list); ok {
			s.key = list
			im.connector.set(s)
		}
	}
	im.readFormats(all)
	for s := range all.each {
		side, converter := strings.CutSuffix(strings.TrimPrefix(strings.TrimPrefix(s.key, "debezium."), "source."), ".converter")
		profile, _, _ := strings.Cut(s.key, ".")
		switch o := im.find(s.key, Server); {
		case converter && isSide(side):
			im.ignore(s, "Debezium Server uses formats instead of converters; set debezium.format."+side)
		case o != nil:
			im.apply(o, s)
		case strings.HasPrefix(s.key, "%"):
			im.fail(s.src, "profiles are not supported; remove the prefix %s.", profile)
		default:
			im.ignore(s, "")
		}
	}
	im.setDefault("debezium.server", "true", "Debezium Server")
}

// readFormats makes converters' options of debezium.format.*: those of one side beat those for all three, which do not
// beat what debezium.source.* says.
func (im *importer) readFormats(all *layer) {
	for _, side := range sides {
		one := all.under("debezium.format." + side + ".")
		for s := range one.each {
			s.key = side + ".converter." + s.key
			im.connector.set(s)
		}
		if s, ok := all.get("debezium.format." + side); ok {
			s.key = side + ".converter"
			im.connector.set(s)
		}
		for _, common := range []string{"debezium.format.", "debezium.source.converter."} {
			for s := range all.under(common).each {
				if first, _, _ := strings.Cut(s.key, "."); !isSide(first) {
					s.key = side + ".converter." + s.key
					im.connector.setDefault(s)
				}
			}
		}
	}
}

// readSink refuses sinks other than Kafka.
func (im *importer) readSink(_ *Option, s setting) {
	if sink, ok := im.logic(s); ok && !strings.EqualFold(javaTrim(sink), "kafka") {
		im.refuse(s.src, nil, "the sink is %q, but the relay only supports Kafka; to switch to Kafka, also set %s",
			sink, repair.Option("bootstrap.servers"))
	}
}
