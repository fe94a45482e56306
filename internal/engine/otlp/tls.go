package otlp

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"

	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
)

// newTLSConfig reads the PEM files that the variables CERTIFICATE, CLIENT_CERTIFICATE and CLIENT_KEY name.
func newTLSConfig(env environment, signal string) (*tls.Config, error) {
	config := new(tls.Config)
	if name := env.exporterVariable(signal, "CERTIFICATE"); env[name] != "" {
		pem, err := os.ReadFile(env[name])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, cmp.Or(textfile.CheckPaths(env[name]), err))
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("%s: %s contains no PEM certificate", name, env[name])
		}
	}
	certificate, key := env.exporterVariable(signal, "CLIENT_CERTIFICATE"), env.exporterVariable(signal, "CLIENT_KEY")
	if env[certificate] == "" && env[key] == "" {
		return config, nil
	}
	// Loading at each handshake picks up a renewed certificate.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		pair, err := tls.LoadX509KeyPair(env[certificate], env[key])
		if err != nil {
			return nil, fmt.Errorf("%s and %s: %w", certificate, key, cmp.Or(textfile.CheckPaths(env[certificate], env[key]), err))
		}
		return &pair, nil
	}
	_, err := config.GetClientCertificate(nil)
	return config, err
}
