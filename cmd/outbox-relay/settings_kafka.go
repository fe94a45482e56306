package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/cmd/internal/options"
	"github.com/outbox-relay/outbox-relay/cmd/outbox-relay/internal/relay"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

func (s *settings) declareKafka(g *options.Group) {
	k := &s.kafka
	g.List(&k.BootstrapServers, "bootstrap.servers", nil, "`host:port` of some brokers, separated by commas", options.Required())
	g.String(&k.ClientID, "client.id", kafka.DefaultClientID, "`name` in the brokers' logs and quotas")
	g.String(&k.CompressionType, "compression.type", "none", "how batches are compressed", options.OneOf(kafka.CompressionTypes...))
	g.Int(&k.BatchSize, "batch.size", kafka.DefaultBatchSize, "`bytes` at which a partition's batch is full", options.AtLeast(1), options.AtMost(kafka.MaxSize))
	g.Duration(&k.Linger, "linger.ms", 0, "how long a batch that is not full waits for more", options.AtLeast(time.Duration(0)), options.AtMost(time.Minute))
	g.Int(&k.MaxRequestSize, "max.request.size", kafka.DefaultMaxRequestSize, "largest record, in `bytes` before compression", options.AtLeast(1), options.AtMost(kafka.MaxSize))
	g.Duration(&k.RequestTimeout, "request.timeout.ms", kafka.DefaultRequestTimeout, "time after which a request without an answer is repeated", options.AtLeast(time.Millisecond), options.AtMost(time.Hour))
	g.Duration(&k.RetryBackoff, "retry.backoff.ms", kafka.DefaultRetryBackoff, "pause before the first repeat; it doubles each time", options.AtLeast(time.Millisecond), options.AtMost(time.Hour))
	g.Duration(&k.RetryBackoffMax, "retry.backoff.max.ms", kafka.DefaultRetryBackoffMax, "longest pause between repeats", options.AtLeast(time.Millisecond))
	g.Duration(&k.MaxIdle, "connections.max.idle.ms", kafka.DefaultMaxIdle, "age at which an idle connection is replaced; less than load balancers allow", options.AtLeast(time.Millisecond))
	g.Duration(&k.MetadataMaxAge, "metadata.max.age.ms", kafka.DefaultMetadataMaxAge, "age at which partition leaders are looked up again", options.AtLeast(time.Millisecond))
}

func (s *settings) declareSecurity(g *options.Group) {
	k := &s.kafka.Security
	g.String(&k.Protocol, "security.protocol", "PLAINTEXT", "that of the brokers' port: SSL is TLS, SASL a login", options.OneOf("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"))
	g.String(&k.SASLMechanism, "sasl.mechanism", "", "how to log in", options.OneOf("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "AWS_MSK_IAM"))
	g.String(&k.SASLUsername, "sasl.username", "", "user `name`, for PLAIN and SCRAM")
	g.Secret(&k.SASLPassword, "sasl.password", "password")
	g.String(&k.OAuth.TokenEndpointURL, "sasl.oauthbearer.token.endpoint.url", "", "`URL` that gives tokens for OAUTHBEARER (client credentials)")
	g.String(&k.OAuth.ClientID, "sasl.oauthbearer.client.credentials.client.id", "", "`name` of this client")
	g.Secret(&k.OAuth.ClientSecret, "sasl.oauthbearer.client.credentials.client.secret", "secret of this client")
	g.String(&k.OAuth.Scope, "sasl.oauthbearer.scope", "", "`scopes` to ask for")
	g.String(&k.SSLTruststoreLocation, "ssl.truststore.location", "", "PEM `file` with the authorities to trust instead of the system's")
	g.String(&k.SSLTruststoreCertificates, "ssl.truststore.certificates", "", "the same as `PEM` text")
	g.String(&k.SSLKeystoreLocation, "ssl.keystore.location", "", "PEM `file` with the client's certificate chain and private key")
	g.String(&k.SSLKeystoreCertificateChain, "ssl.keystore.certificate.chain", "", "certificate chain as `PEM` text")
	g.Secret(&k.SSLKeystoreKey, "ssl.keystore.key", "private key as PEM text")
	g.Secret(&k.SSLKeyPassword, "ssl.key.password", "password of an encrypted private key (PKCS #8, PBES2)")
	g.String(&k.SSLEndpointIdentificationAlgorithm, "ssl.endpoint.identification.algorithm", "https", "whether the broker's name is compared with its certificate", options.OneOf("https", "none"))
}

func (s *settings) declareTopics(g *options.Group) {
	t := &s.kafka.TopicCreation
	g.Bool(&t.Enable, "topic.creation.enable", false, "create missing topics; otherwise that is left to the brokers")
	g.Int(&t.Partitions, "topic.creation.default.partitions", -1, "partitions of created topics; -1: the brokers' default", options.AtLeast(-1), options.AtMost(100_000))
	g.Int(&t.ReplicationFactor, "topic.creation.default.replication.factor", -1, "replicas of created topics; -1: the brokers' default", options.AtLeast(-1), options.AtMost(1000))
}

// declareErrors adds the options of events that can never be sent, by Connect's names.
func (s *settings) declareErrors(g *options.Group) {
	e, d := &s.relay.Errors, &s.kafka.DeadLetters
	is := func(word string) func(string) (bool, error) {
		return func(text string) (bool, error) { return text == word, nil }
	}
	options.Parsed(g, &e.DeadLetters, "errors.tolerance", "none", "an event that can never be sent: none stops the relay before it, all sends it to the dead-letter topic", is("all"), options.OneOf("none", "all"))
	g.String(&d.Topic, "errors.deadletterqueue.topic.name", "", "the dead-letter `topic`")
	g.Int(&d.ReplicationFactor, "errors.deadletterqueue.topic.replication.factor", -1, "its replicas if it is made; -1: the brokers' default", options.AtLeast(-1), options.AtMost(1000))
	g.Bool(&d.Context, "errors.deadletterqueue.context.headers.enable", true, "add the headers __connect.errors.*")
	g.Bool(&d.LogEach, "errors.log.enable", false, "log every dead letter, instead of a summary")
	g.Bool(&d.LogRecord, "errors.log.include.messages", false, "log its key and headers, too")
	options.Parsed(g, &e.FailUnexpanded, "expand.json.failure", "pass", "a payload that cannot be expanded: pass sends it as text, as Debezium does; with fail it can never be sent", is("fail"), options.OneOf("pass", "fail"))
	options.Parsed(g, &e.Skip.Place, "skip.lsn", "", "give up one event: its `LSN` and number, such as 16/B374D848#2, from the error that stopped the relay", relay.ParsePlace)
	g.String(&e.Skip.ID, "skip.id", "", "give up one event: its `id`; with skip.lsn both must fit")
}

// checkErrors completes what the options come to, before the Kafka options are checked. Dead letters are kept out of a topic
// of events, whose consumers would take them for such.
func (s *settings) checkErrors() error {
	e, d, targets := &s.relay.Errors, &s.kafka.DeadLetters, s.targets()
	d.Connector = s.relay.Replication.Slot
	switch {
	case e.DeadLetters && d.Topic == "":
		return errors.New("errors.tolerance: all needs errors.deadletterqueue.topic.name: without it, events that can never be sent would be lost, as in Connect; to give one up, name it by skip.id")
	case !e.DeadLetters && d.Topic != "":
		return errors.New("errors.deadletterqueue.topic.name: nothing goes there unless errors.tolerance is all; set it, or leave the topic out")
	case d.Topic != "" && targets.Has(d.Topic):
		return fmt.Errorf("errors.deadletterqueue.topic.name: events themselves go to %q, by route.topic.regex and route.topic.replacement; their consumers would take a dead letter for an event, so name a topic of another form", d.Topic)
	}
	return nil
}

// tellExposed names the secrets that the command line shows to everybody who may run ps on this machine.
func tellExposed(log zerolog.Logger, effective []options.Setting) {
	var names []string
	for _, o := range effective {
		if o.Hidden && o.Source.Kind == options.Flag {
			names = append(names, o.Name)
		}
	}
	if len(names) > 0 {
		log.Warn().Strs("options", names).Msg("secrets on the command line show in ps and /proc; give them by file or in the environment")
	}
}
