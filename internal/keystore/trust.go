package keystore

import (
	"crypto/x509"

	"github.com/outbox-relay/outbox-relay/internal/textfile"
)

// TrustStore locates the CA certificates to trust: a file, or else inline PEM.
type TrustStore struct {
	Path     string
	PEM      string
	Password Password
	// WithSystem also trusts the system's CA certificates.
	WithSystem bool
}

// Load reads the store. If none is configured it returns nil, which crypto/tls treats as
// the system's CA certificates.
func (s TrustStore) Load() (*x509.CertPool, error) {
	data := []byte(s.PEM)
	if s.Path != "" {
		var err error
		if data, err = textfile.Read(s.Path); err != nil {
			return nil, err
		}
	} else if s.PEM == "" {
		return nil, nil
	}
	pool := x509.NewCertPool()
	if s.WithSystem {
		if system, err := x509.SystemCertPool(); err == nil {
			pool = system
		}
	}
	return pool, AddTrusted(pool, data, s.Password)
}
