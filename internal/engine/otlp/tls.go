package otlp

import (
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/auth/keystore"
	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
)

// newTLSConfig reads the files that the variables CERTIFICATE, CLIENT_CERTIFICATE and CLIENT_KEY name.
func newTLSConfig(env environment, signal string) (*tls.Config, error) {
	name := env.exporterVariable(signal, "CERTIFICATE")
	roots, err := keystore.TrustStore{Path: env[name]}.Load()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	config := &tls.Config{RootCAs: roots}
	certificate, key := env.exporterVariable(signal, "CLIENT_CERTIFICATE"), env.exporterVariable(signal, "CLIENT_KEY")
	if env[certificate] == "" && env[key] == "" {
		return config, nil
	}
	// Loading at each handshake picks up a renewed certificate.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		pair, err := loadKeyPair(env[certificate], env[key])
		if err != nil {
			return nil, fmt.Errorf("%s and %s: %w", certificate, key, err)
		}
		return &pair, nil
	}
	_, err = config.GetClientCertificate(nil)
	return config, err
}

func loadKeyPair(certificatePath, keyPath string) (tls.Certificate, error) {
	chain, errChain := textfile.Read(certificatePath)
	key, errKey := textfile.Read(keyPath)
	if err := errors.Join(errChain, errKey); err != nil {
		return tls.Certificate{}, err
	}
	return keystore.KeyPair(chain, key, keystore.Passwords{})
}
