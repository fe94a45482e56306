package keystore

import (
	"crypto/x509"

	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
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
	switch {
	case !s.configured():
		return nil, nil
	case s.WithSystem:
		return SystemWith(s)
	}
	pool := x509.NewCertPool()
	return pool, s.addTo(pool)
}

// SystemWith returns the system's CA certificates and those of the stores.
func SystemWith(stores ...TrustStore) (*x509.CertPool, error) {
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	for _, store := range stores {
		if !store.configured() {
			continue
		}
		if err := store.addTo(pool); err != nil {
			return nil, err
		}
	}
	return pool, nil
}

func (s TrustStore) configured() bool { return s.Path != "" || s.PEM != "" }

func (s TrustStore) addTo(pool *x509.CertPool) error {
	data := []byte(s.PEM)
	if s.Path != "" {
		var err error
		if data, err = textfile.Read(s.Path); err != nil {
			return err
		}
	}
	return AddTrusted(pool, data, s.Password)
}
