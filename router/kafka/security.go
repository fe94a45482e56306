package kafka

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"

	"github.com/outbox-relay/outbox-relay/internal/auth/awsauth"
)

// Security says how connections to brokers are encrypted and authenticated.
// Files and secrets are read at each connect, so that rotated credentials and
// certificates need no restart.
type Security struct {
	// Protocol is PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	// (security.protocol). Defaults to PLAINTEXT.
	Protocol string

	// SASLMechanism is PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or AWS_MSK_IAM
	// (sasl.mechanism). Name and password are for the first three, OAuth for the fourth.
	SASLMechanism string
	SASLUsername  string
	SASLPassword  func() (string, error)
	OAuth         OAuth
	// AWS lets this module's commands share credentials with their database connections.
	// If it is nil, the connections to the brokers share their own.
	AWS *awsauth.Cache

	// SSLTruststoreLocation is a PEM, JKS or PKCS#12 file with the CA certificates to trust
	// (ssl.truststore.location), SSLTruststoreCertificates the same as text
	// (ssl.truststore.certificates); without either the system's are.
	SSLTruststoreLocation, SSLTruststoreCertificates string
	// SSLKeystoreLocation is a PEM, JKS or PKCS#12 file with our private key and certificate chain
	// (ssl.keystore.location).
	SSLKeystoreLocation string
	// SSLKeystoreKey and SSLKeystoreCertificateChain are the same two as PEM texts
	// (ssl.keystore.key, ssl.keystore.certificate.chain). The key may be nil.
	SSLKeystoreKey              func() (string, error)
	SSLKeystoreCertificateChain string
	// SSLKeyPassword decrypts the private key
	// (ssl.key.password); nil for one that is not encrypted.
	SSLKeyPassword func() (string, error)
	// SSLEndpointIdentificationAlgorithm is https, which compares the broker's
	// name with its certificate, or none, which is what Kafka's empty value means
	// (ssl.endpoint.identification.algorithm). Defaults to https.
	SSLEndpointIdentificationAlgorithm string
	// SSLTruststorePassword and SSLKeystorePassword unlock JKS and PKCS#12 stores
	// (ssl.truststore.password, ssl.keystore.password). They may be nil.
	SSLTruststorePassword, SSLKeystorePassword func() (string, error)

	token *sharedToken // nil unless the mechanism is OAUTHBEARER
}

func (s Security) withDefaults() Security {
	s.Protocol = cmp.Or(s.Protocol, "PLAINTEXT")
	s.SSLEndpointIdentificationAlgorithm = cmp.Or(s.SSLEndpointIdentificationAlgorithm, "https")
	if s.token == nil && s.SASLMechanism == sarama.SASLTypeOAuth {
		s.token = newSharedToken(s)
	}
	if s.AWS == nil && s.usesIAM() {
		s.AWS = awsauth.NewCache()
	}
	return s
}

func (s Security) usesTLS() bool { return s.Protocol == "SSL" || s.Protocol == "SASL_SSL" }

func (s Security) usesSASL() bool {
	return s.Protocol == "SASL_PLAINTEXT" || s.Protocol == "SASL_SSL"
}

// validate reports all mistakes joined. s has its defaults.
func (s Security) validate() error {
	return errors.Join(s.validateSASL(), s.validateSSL())
}

func (s Security) validateSASL() error {
	if !s.usesSASL() {
		if s.SASLMechanism != "" || s.SASLUsername != "" || s.SASLPassword != nil || s.OAuth.given() {
			return fmt.Errorf("security.protocol: %s does not authenticate, but SASL options are set; use SASL_PLAINTEXT or SASL_SSL", s.Protocol)
		}
		return nil
	}
	switch s.SASLMechanism {
	case sarama.SASLTypeOAuth:
		if s.SASLUsername != "" || s.SASLPassword != nil {
			return errors.New("sasl.username: OAUTHBEARER does not use a user name or password; set sasl.oauthbearer.client.credentials.client.id and its secret instead")
		}
		return s.OAuth.validate()
	case mechanismMSK:
		if s.Protocol != "SASL_SSL" || s.SASLUsername != "" || s.SASLPassword != nil || s.OAuth.given() {
			return errors.New("sasl.mechanism: AWS_MSK_IAM uses the AWS credential chain; set security.protocol=SASL_SSL and remove sasl.username, sasl.password and sasl.oauthbearer.*")
		}
		return nil
	case "":
		return errors.New("sasl.mechanism: is empty, but security.protocol requires SASL authentication")
	}
	return s.validatePassword()
}

// validatePassword is for the mechanisms with name and password.
func (s Security) validatePassword() error {
	var errs []error
	if s.OAuth.given() {
		errs = append(errs, fmt.Errorf("sasl.mechanism: %q does not use the options sasl.oauthbearer.*; OAUTHBEARER does", s.SASLMechanism))
	}
	if s.SASLUsername == "" {
		errs = append(errs, errors.New("sasl.username: is empty"))
	}
	if s.SASLPassword == nil {
		errs = append(errs, errors.New("sasl.password: is not set"))
	}
	return errors.Join(errs...)
}

func (s Security) validateSSL() error {
	var errs []error
	if s.SSLTruststoreLocation != "" && s.SSLTruststoreCertificates != "" {
		errs = append(errs, errors.New("ssl.truststore.location and ssl.truststore.certificates: set only one of them"))
	}
	inline := s.SSLKeystoreKey != nil || s.SSLKeystoreCertificateChain != ""
	if s.SSLKeystoreLocation != "" && inline {
		errs = append(errs, errors.New("ssl.keystore.location: cannot be combined with ssl.keystore.key or ssl.keystore.certificate.chain"))
	}
	if (s.SSLKeystoreKey != nil) != (s.SSLKeystoreCertificateChain != "") {
		errs = append(errs, errors.New("ssl.keystore.key and ssl.keystore.certificate.chain: set both or neither"))
	}
	if s.SSLKeyPassword != nil && s.SSLKeystoreLocation == "" && !inline {
		errs = append(errs, errors.New("ssl.key.password: there is no key to decrypt; set ssl.keystore.location"))
	}
	if !s.usesTLS() && (s.SSLTruststoreLocation != "" || s.SSLTruststoreCertificates != "" || s.SSLKeystoreLocation != "" || inline) {
		errs = append(errs, fmt.Errorf("security.protocol: %s does not encrypt, but ssl.* stores are set; use SSL or SASL_SSL", s.Protocol))
	}
	return errors.Join(errs...)
}

// apply sets up sarama's side of it for one connection, reading secrets and
// files anew. An error is a ConfigError.
func (s Security) apply(c *conn, conf *sarama.Config) error {
	if s.usesSASL() {
		if err := s.applySASL(c, conf); err != nil {
			return err
		}
	}
	if s.usesTLS() {
		tlsConfig, err := s.TLSConfig()
		if err != nil {
			return err
		}
		conf.Net.TLS.Enable = true
		conf.Net.TLS.Config = tlsConfig
	}
	return nil
}

func (s Security) applySASL(c *conn, conf *sarama.Config) error {
	conf.Net.SASL.Enable = true
	conf.Net.SASL.Mechanism = sarama.SASLMechanism(s.SASLMechanism)
	switch s.SASLMechanism {
	case sarama.SASLTypeOAuth:
		conf.Net.SASL.TokenProvider = &tokens{security: s, life: c.life}
		return nil
	case mechanismMSK:
		conf.Net.SASL.Mechanism = sarama.SASLTypeOAuth
		conf.Net.SASL.TokenProvider = &mskTokens{credentials: s.AWS, addr: c.addr, life: c.life}
		return nil
	}
	password, err := secret("sasl.password", s.SASLPassword)
	if err != nil {
		return err
	}
	conf.Net.SASL.User = s.SASLUsername
	conf.Net.SASL.Password = password
	conf.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient {
		return &scramClient{hash: scramHashes[s.SASLMechanism]}
	}
	return nil
}

// secret reads one. An error is a ConfigError and holds nothing of it.
func secret(option string, read func() (string, error)) (string, error) {
	text, err := read()
	if err == nil && text == "" {
		err = errors.New("is empty")
	}
	if err != nil {
		return "", &ConfigError{Option: option, Err: err}
	}
	return text, nil
}

// scramClient is xdg-go's conversation in the form that sarama takes.
type scramClient struct {
	*scram.ClientConversation
	hash scram.HashGeneratorFcn
}

var scramHashes = map[string]scram.HashGeneratorFcn{
	sarama.SASLTypeSCRAMSHA256: scram.SHA256, sarama.SASLTypeSCRAMSHA512: scram.SHA512,
}

// Begin skips the SASLprep normalization of RFC 5802, because Kafka hashes the password
// exactly as it was set.
func (c *scramClient) Begin(user, password, authzID string) error {
	client, err := c.hash.NewClientUnprepped(user, password, authzID)
	if err != nil {
		return fmt.Errorf("start SCRAM authentication as %q: %w", user, err)
	}
	c.ClientConversation = client.NewConversation()
	return nil
}
