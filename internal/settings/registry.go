package settings

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/router/registry"
	"github.com/outbox-relay/outbox-relay/schema/avro"
)

// schemaRegistry is the options of an avro converter, under Confluent's names.
type schemaRegistry struct {
	config    registry.Config
	format    avro.Format
	auth      registryAuth
	tls       kafka.Security
	proxyHost string
	proxyPort int
}

// declare adds the options of the key's or the value's converter.
func (r *schemaRegistry) declare(g *options.Group, kind string) {
	name := kind + ".converter."
	c := &r.config
	g.List(&c.URLs, name+"schema.registry.url", nil, "avro converter: `URLs` of the schema registry (Apicurio: …/apis/ccompat/v7)", options.Address())
	r.auth.declare(g, name)
	declareTLS(g, &r.tls, name+"schema.registry.")
	g.String(&r.proxyHost, name+"proxy.host", "", "`host` of an HTTP proxy for the schema registry; overrides HTTPS_PROXY and HTTP_PROXY")
	g.Int(&r.proxyPort, name+"proxy.port", -1, "`port` of that proxy", options.AtLeast(-1), options.AtMost(65535))
	g.Bool(&c.AutoRegister, name+"auto.register.schemas", true, "register missing schemas")
	g.Bool(&c.UseLatest, name+"use.latest.version", false, "use the subject's latest schema; requires auto.register.schemas=false")
	g.Bool(&c.Normalize, name+"normalize.schemas", false, "let the registry normalize schemas")
	options.Parsed(g, &c.Strategy, name+kind+".subject.name.strategy", registry.Strategies[0], "`class` that names subjects: "+strings.Join(registry.Strategies, ", "), strategyName)
	g.Bool(&r.format.MetaData, name+"connect.meta.data", true, "keep Kafka Connect's metadata in the schemas")
	g.Bool(&r.format.ScrubInvalidNames, name+"scrub.invalid.names", false, "replace characters that Avro does not allow in names")
}

// strategyName accepts a strategy's class, with or without its package.
func strategyName(text string) (string, error) {
	name := strings.TrimPrefix(strings.TrimSpace(text), "io.confluent.kafka.serializers.subject.")
	for _, strategy := range registry.Strategies {
		if strings.EqualFold(name, strategy) {
			return strategy, nil
		}
	}
	return "", fmt.Errorf("is not one of %s, or a corresponding class name", strings.Join(registry.Strategies, ", "))
}

// Complete adds credentials and transport to the configuration. enveloped says that a record has a name.
func (r *schemaRegistry) complete(brokers *kafka.Security, enveloped bool) (*registry.Config, error) {
	c := r.config
	errAuth := r.auth.apply(&c, brokers, &r.tls)
	c.LoadTLS = r.tls.TLSConfig
	_, errTLS := c.LoadTLS()
	if errTLS != nil {
		errTLS = fmt.Errorf("schema.registry.%w", errTLS)
	}
	if r.proxyHost != "" && r.proxyPort > 0 { // Confluent's client also needs both.
		c.Proxy = http.ProxyURL(&url.URL{Scheme: "http", Host: net.JoinHostPort(r.proxyHost, strconv.Itoa(r.proxyPort))})
	}
	var errSubjects error
	if c.Strategy != registry.Strategies[0] && !enveloped {
		errSubjects = fmt.Errorf("subject.name.strategy: %s names subjects after records, and only an envelope is a record "+
			"(table.fields.additional.placement); use %s", c.Strategy, registry.Strategies[0])
	}
	return &c, errors.Join(errAuth, errTLS, errSubjects, c.Validate())
}

// registry connects the avro converters, if there are any, to their registries.
func (s *Settings) registry(log zerolog.Logger, requests *prometheus.CounterVec) (*registry.Registry, error) {
	var configs [2]*registry.Config
	var errs []error
	for i, kind := range []string{"key", "value"} {
		if s.converters[i].name != "avro" {
			continue
		}
		config, err := s.converters[i].registry.complete(&s.Kafka.Security, kind == "value" && s.Router.Enveloped())
		if err != nil {
			errs = append(errs, fmt.Errorf("%s.converter: %w", kind, err))
		}
		configs[i] = config
	}
	if err := errors.Join(errs...); err != nil || configs == [2]*registry.Config{} {
		return nil, err
	}
	return registry.New(configs[0], configs[1], log, func(result string) { requests.WithLabelValues(result).Inc() })
}
