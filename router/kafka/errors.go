package kafka

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/IBM/sarama"

	"github.com/outbox-relay/outbox-relay/internal/auth/awsauth"
	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
)

// Reasons of a RecordError that no broker gave. All others are the names that
// Kafka's protocol guide gives to its error codes.
const (
	ReasonTooLarge    = "RECORD_TOO_LARGE"           // larger than max.request.size
	ReasonTopicName   = "INVALID_TOPIC_EXCEPTION"    // not a topic name
	ReasonNoTopic     = "UNKNOWN_TOPIC_OR_PARTITION" // no such topic
	ReasonNoPartition = "INVALID_PARTITIONS"         // no such partition in the topic
	ReasonTimestamp   = "INVALID_TIMESTAMP"          // cannot be expressed
	ReasonSchema      = "SCHEMA_REFUSED"             // by the schema registry
)

// RecordError says that one record can never be accepted as things are. Every
// record that the Source gave before it has been acknowledged; some that came
// after it may have been.
type RecordError struct {
	Refusal
	Message *Message
	Hint    string // what the operator can do about it
	Polled  bool   // set by the caller if Message.LSN is the position of a polled row

	// from is the partition that refused the record; nil if none was asked. Nothing
	// more is sent there before the dead letter is acknowledged: else a record that is
	// refused now, and accepted after a crash that the dead letter did not survive,
	// would stand behind later ones of its key.
	from *partition
}

// Refusal is why an event can never be sent.
type Refusal struct {
	Stage     string // one of the Stage constants
	Topic     string // that the record was for; empty if it had none
	Partition int32  // -1 if none was chosen
	Reason    string // one of a bounded set: a Kafka error code's name or a Reason constant
	Detail    string // what was found, with its numbers; holds no key and no value
}

func (e *RecordError) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s for topic %q", kindOf(e.Message), shown(e.Topic))
	if e.Partition >= 0 {
		fmt.Fprintf(&b, " partition %d", e.Partition)
	}
	if id := headerID(e.Message); id != "" {
		fmt.Fprintf(&b, ", id %q", id)
	}
	switch {
	case !e.Polled:
		fmt.Fprintf(&b, ", transaction at LSN %X/%X", e.Message.LSN>>32, uint32(e.Message.LSN))
	case e.Message.Row > 0: // a snapshot row has no position
		fmt.Fprintf(&b, ", position %d", e.Message.LSN)
	}
	fmt.Fprintf(&b, ": %s: %s", e.Reason, e.Detail)
	switch r := e.Message.dead; {
	case r == nil:
	case r.Stage == StageRoute:
		fmt.Fprintf(&b, "; the row could not be routed: %s: %s", r.Reason, r.Detail)
	default:
		fmt.Fprintf(&b, "; its original topic was %q: %s: %s", shown(r.Topic), r.Reason, r.Detail)
	}
	if e.Hint != "" {
		b.WriteString("; " + e.Hint)
	}
	return b.String()
}

// DeadLetter answers whether the record had been refused before, and was on its way
// to the dead-letter topic.
func (e *RecordError) DeadLetter() bool { return e.Message.dead != nil }

func kindOf(m *Message) string {
	if m.dead != nil {
		return "dead letter"
	}
	return "record"
}

// headerID is the event id as consumers see it, cut to a length that fits in a
// log line.
func headerID(m *Message) string {
	id := m.ID()
	return string(id[:min(len(id), 64)])
}

// ConfigError says that the producer cannot work with this configuration.
type ConfigError struct {
	Option string // Kafka's option name, or what to change
	Err    error
	// Refused says that one side does not take the other's login or certificate. It may be
	// changed just now, so starting again may help; nothing else makes that true.
	Refused bool
}

func (e *ConfigError) Error() string { return e.Option + ": " + e.Err.Error() }

func (e *ConfigError) Unwrap() error { return e.Err }

// configError names the option, or the right, behind a code of class
// misconfigured. doing says what was tried.
func (s Security) configError(code sarama.KError, doing string) *ConfigError {
	err := fmt.Errorf("%s: %s (%w)", doing, codeName(code), code)
	option := "bootstrap.servers"
	switch code {
	case sarama.ErrClusterAuthorizationFailed:
		option = "ACL Write on the topics" // before Kafka 2.8, IdempotentWrite on the cluster
		advice := "grant the ACLs, before Kafka 2.8 also IdempotentWrite on the cluster:\n\t" +
			"kafka-acls.sh --add --allow-principal User:NAME --operation Write --operation Describe --topic TOPIC"
		if s.usesIAM() {
			option, advice = optionIAMPolicy, awsauth.AllowIdempotentWrites()+", and "+awsauth.AllowOnTopic("TOPIC", "Write")
		}
		err = fmt.Errorf("%w; %s", err, advice)
	case sarama.ErrTransactionalIDAuthorizationFailed:
		option = "ACL Write on the transactional id"
		if s.usesIAM() {
			option, err = optionIAMPolicy, fmt.Errorf("%w; %s", err, awsauth.AllowTransactions("ID"))
		}
	case sarama.ErrUnsupportedCompressionType:
		option = "compression.type"
	case sarama.ErrUnsupportedForMessageFormat:
		option = "log.message.format.version of the broker"
	case sarama.ErrUnsupportedSASLMechanism:
		option = "sasl.mechanism"
	case sarama.ErrSASLAuthenticationFailed:
		option = "sasl.username, sasl.password"
	case sarama.ErrSecurityDisabled:
		option = "security.protocol"
	}
	return &ConfigError{Option: option, Err: err, Refused: code == sarama.ErrSASLAuthenticationFailed}
}

// produceError is configError for a produce request. Event Hubs rejects a codec with the code for an old message format.
func (c *Config) produceError(code sarama.KError, topic string) *ConfigError {
	err := c.Security.configError(code, "send to topic "+topic)
	if errors.Is(code, sarama.ErrUnsupportedForMessageFormat) && codecs[c.CompressionType] != sarama.CompressionNone {
		err.Option = "compression.type, or " + err.Option
	}
	return err
}

// explain adds what an operator should look at, where the error alone misleads.
// Errors that only a change of configuration mends become ConfigErrors.
func explain(err error, cfg *Config) error {
	var config *ConfigError
	var certificate *tls.CertificateVerificationError
	var alert *net.OpError
	switch code := brokersCode(err); {
	case err == nil:
		return sarama.ErrNotConnected
	case errors.As(err, &config): // of the token endpoint
		return err
	case errors.As(err, &certificate):
		return explainTLS(err, "the broker")
	case errors.As(err, &alert) && alert.Op == "remote error": // crypto/tls's name for an alert
		return refused("ssl.keystore.location", fmt.Errorf("the broker rejected the TLS handshake or the client certificate: %w", err))
	case isThrottled(err):
		return errThrottled
	case classify(code) == misconfigured:
		return explainCode(code, err, cfg)
	case !hungUp(err):
		return err
	case cfg.Security.usesSASL():
		return fmt.Errorf("%w (the broker closed the connection; check the user name, the password, sasl.mechanism %s and security.protocol %s)",
			err, cfg.Security.SASLMechanism, cfg.Security.Protocol)
	}
	return fmt.Errorf("%w (the broker closed the connection; check that security.protocol %s matches its listener)", err, cfg.Security.Protocol)
}

// brokersCode is the broker's answer within an error, or the code of success.
// sarama hides a refused authentication behind the broker's own words, where only
// errors.Is finds it.
func brokersCode(err error) sarama.KError {
	var code sarama.KError
	switch {
	case errors.As(err, &code):
		return code
	case errors.Is(err, sarama.ErrSASLAuthenticationFailed):
		return sarama.ErrSASLAuthenticationFailed
	}
	return sarama.ErrNoError
}

// explainCode names the options of the mechanism in use.
func explainCode(code sarama.KError, err error, cfg *Config) error {
	config := cfg.Security.configError(code, "authenticate")
	if code != sarama.ErrSASLAuthenticationFailed {
		return config
	}
	config.Err = fmt.Errorf("authenticate: %s (%w)", codeName(code), err)
	switch cfg.Security.SASLMechanism {
	case mechanismMSK:
		config.Option = "sasl.mechanism"
		config.Err = fmt.Errorf("%w; the AWS identity needs kafka-cluster:Connect on the cluster, see docs/kafka.md", config.Err)
	case sarama.SASLTypePlaintext, sarama.SASLTypeSCRAMSHA256, sarama.SASLTypeSCRAMSHA512:
		if password, err := cfg.Security.SASLPassword(); err == nil {
			config.Err = fmt.Errorf("%w%s", config.Err, textfile.SecretHint(password))
		}
	case sarama.SASLTypeOAuth:
		config.Option = "sasl.oauthbearer.*"
		config.Err = fmt.Errorf("%w; the broker rejected the token: compare its issuer, audience and scope with the broker's sasl.oauthbearer.expected.* and principal", config.Err)
	}
	return config
}

// explainTLS names the option behind a certificate that was refused; who is
// whose it is.
func explainTLS(err error, who string) error {
	var hostname x509.HostnameError
	var invalid x509.CertificateInvalidError
	var unknown x509.UnknownAuthorityError
	switch {
	case errors.As(err, &hostname):
		return refused("ssl.endpoint.identification.algorithm",
			fmt.Errorf("%w; connect to %s by a name in its certificate (bootstrap.servers, the brokers' advertised.listeners), or set the option to none", err, who))
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return refused("ssl.truststore.location", fmt.Errorf("%w; renew the certificate of %s or its CA certificate, or correct this machine's clock", err, who))
	case errors.As(err, &unknown):
		return refused("ssl.truststore.location", fmt.Errorf("%w; provide the CA certificate that signed the certificate of %s", err, who))
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return refused("ssl.truststore.location", err)
	}
	return err
}

func refused(option string, err error) *ConfigError {
	return &ConfigError{Option: option, Err: err, Refused: true}
}

// hungUp answers whether an error looks like a broker that did not understand
// or did not want us, as against one that is not there.
func hungUp(err error) bool {
	var garbled sarama.PacketDecodingError
	var notTLS tls.RecordHeaderError
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.As(err, &garbled) || errors.As(err, &notTLS)
}

// unreachable is what each address that was tried had against it.
type unreachable []error

func (u unreachable) Error() string {
	if len(u) == 0 {
		return "no broker was contacted"
	}
	texts := make([]string, len(u))
	for i, err := range u {
		texts[i] = err.Error()
	}
	return strings.Join(texts, "; ")
}

func (u unreachable) Unwrap() []error { return u }

// final is why no start can succeed, if every broker that answered has such a reason:
// one of several may just get a new certificate, or not know a credential yet.
func final(err error) *ConfigError {
	var all unreachable
	if !errors.As(err, &all) {
		all = unreachable{err}
	}
	var first *ConfigError
	for _, err := range all {
		var config *ConfigError
		var dial *net.OpError
		switch {
		case errors.As(err, &config):
			first = cmp.Or(first, config)
		case !(errors.As(err, &dial) && dial.Op == "dial") && reasonOf(err) != reasonTimeout:
			return nil
		}
	}
	return first
}
