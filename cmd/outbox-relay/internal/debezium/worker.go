package debezium

import (
	"regexp"
	"strings"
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

// readStore refuses trust and key stores that are not in PEM: Java's default for their type is JKS.
func (im *importer) readStore(o *Option, s setting) {
	store := strings.TrimSuffix(o.Name, ".location")
	if !im.producer.has(store + ".type") {
		im.refuse(s.src, []string{o.Name}, "the file is in Java's format (%s.type is JKS if it is not set), and the relay reads PEM only: convert it with keytool and openssl", store)
		return
	}
	im.emit(o, s)
}

var (
	loginModule = regexp.MustCompile(`^\s*\S*\b(PlainLoginModule|ScramLoginModule|OAuthBearerLoginModule)\s`)
	plainIAM    = regexp.MustCompile(`^\s*software\.amazon\.msk\.auth\.iam\.IAMLoginModule\s+\w+\s*;?\s*$`) // without options
	jaasOption  = regexp.MustCompile(`\b(username|password|clientId|clientSecret|scope)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([^\s;"']+))`)
	jaasEscape  = regexp.MustCompile(`\\(.)`)
)

// jaasFlags are the flags of a login module's options.
var jaasFlags = map[string]string{
	"username": "sasl.username", "password": "sasl.password",
	"clientId": "sasl.oauthbearer.client.credentials.client.id", "clientSecret": "sasl.oauthbearer.client.credentials.client.secret", "scope": "sasl.oauthbearer.scope",
}

// readJAAS takes user and password, or what OAUTHBEARER needs, out of sasl.jaas.config.
func (im *importer) readJAAS(_ *Option, s setting) {
	value, err := im.resolve(s, nil)
	if err != nil {
		s.value = "" // it may hold a password beside the placeholder
		im.lacks("sasl.username", s, err)
		im.lacks("sasl.password", s, err)
		return
	}
	switch {
	case plainIAM.MatchString(value): // sasl.mechanism says it all
		return
	case strings.Contains(value, "IAMLoginModule"):
		im.refuse(s.src, []string{"sasl.mechanism"}, "the relay takes IAMLoginModule without options: choose a profile, and in it a role, by the variable AWS_PROFILE, and set -sasl.mechanism=AWS_MSK_IAM")
		return
	case !loginModule.MatchString(value):
		im.refuse(s.src, []string{"sasl.username"}, "the relay logs in by PlainLoginModule, ScramLoginModule, OAuthBearerLoginModule and Amazon's IAMLoginModule only")
		return
	}
	for _, m := range jaasOption.FindAllStringSubmatch(value, -1) {
		im.setFlag(jaasFlags[m[1]], jaasEscape.ReplaceAllString(m[2]+m[3]+m[4], "$1"), s.src)
	}
}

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
			im.ignore(s, "Debezium Server has formats, not converters: debezium.format."+side)
		case o != nil:
			im.apply(o, s)
		case strings.HasPrefix(s.key, "%"):
			im.fail(s.src, "profiles are not read; write the key without %s.", profile)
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
	if sink, ok := im.logic(s); ok && sink != "kafka" {
		im.refuse(s.src, nil, "the sink is %q, and the relay sends to Kafka only; to move to Kafka, set -bootstrap.servers too", sink)
	}
}
