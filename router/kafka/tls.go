package kafka

import (
	"crypto/tls"
	"crypto/x509"
	"errors"

	"github.com/outbox-relay/outbox-relay/internal/auth/keystore"
	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
)

// tlsDefaults is what every TLS connection of ours starts from.
func tlsDefaults() *tls.Config { return &tls.Config{MinVersion: tls.VersionTLS12} }

// TLSConfig reads the trust and key stores. sarama adds the broker's name as ServerName
// for each connection. An error is a ConfigError.
func (s Security) TLSConfig() (*tls.Config, error) {
	conf := tlsDefaults()
	var err error
	if conf.RootCAs, err = s.roots(false); err != nil {
		return nil, err
	}
	if conf.Certificates, err = s.keyPair(); err != nil {
		return nil, err
	}
	if s.SSLEndpointIdentificationAlgorithm == "none" {
		// Only the name is not compared: the chain still has to lead to a trusted
		// authority, which crypto/tls checks only together with the name.
		conf.InsecureSkipVerify = true
		roots := conf.RootCAs
		conf.VerifyConnection = func(state tls.ConnectionState) error {
			return verifyChain(state.PeerCertificates, roots)
		}
	}
	return conf, nil
}

// roots are the authorities of the trust store, added to the system's if asked
// for; nil, which stands for the system's, without a trust store.
func (s Security) roots(withSystem bool) (*x509.CertPool, error) {
	pool, err := keystore.TrustStore{
		Path:       s.SSLTruststoreLocation,
		PEM:        s.SSLTruststoreCertificates,
		Password:   s.SSLTruststorePassword,
		WithSystem: withSystem,
	}.Load()
	switch {
	case err == nil:
		return pool, nil
	case errors.As(err, new(*keystore.PasswordError)):
		return nil, &ConfigError{Option: "ssl.truststore.password", Err: err}
	case s.SSLTruststoreLocation != "":
		return nil, &ConfigError{Option: "ssl.truststore.location", Err: err}
	}
	return nil, &ConfigError{Option: "ssl.truststore.certificates", Err: err}
}

// keyPair loads the client certificate, if one is configured.
func (s Security) keyPair() ([]tls.Certificate, error) {
	option := "ssl.keystore.location"
	var chain, key []byte
	switch {
	case s.SSLKeystoreLocation != "":
		both, err := textfile.Read(s.SSLKeystoreLocation)
		if err != nil {
			return nil, &ConfigError{Option: option, Err: err}
		}
		chain, key = both, both
	case s.SSLKeystoreKey != nil:
		option = "ssl.keystore.key"
		text, err := secret(option, s.SSLKeystoreKey)
		if err != nil {
			return nil, err
		}
		chain, key = []byte(s.SSLKeystoreCertificateChain), []byte(text)
	default:
		return nil, nil
	}
	pair, err := keystore.KeyPair(chain, key, keystore.Passwords{Store: s.SSLKeystorePassword, Key: s.SSLKeyPassword})
	if password, ok := errors.AsType[*keystore.PasswordError](err); ok {
		option = "ssl.keystore.password"
		if password.OfKey {
			option = "ssl.key.password"
		}
	}
	if err != nil {
		return nil, &ConfigError{Option: option, Err: err}
	}
	return []tls.Certificate{pair}, nil
}

// verifyChain checks that the first certificate was issued, through the others,
// by one of roots; nil roots are the system's.
func verifyChain(chain []*x509.Certificate, roots *x509.CertPool) error {
	if len(chain) == 0 {
		return errors.New("the server sent no certificate")
	}
	intermediates := x509.NewCertPool()
	for _, cert := range chain[1:] {
		intermediates.AddCert(cert)
	}
	if _, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates}); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err} // as crypto/tls has it
	}
	return nil
}
