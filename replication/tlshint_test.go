package replication

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

func TestAdviceForACertificateWithoutTheHost(t *testing.T) {
	t.Parallel()
	config := &pgx.ConnConfig{}
	config.Host = "localhost"
	for want, certificate := range map[string]*x509.Certificate{
		`"localhost" as a subject alternative name`:     {Subject: pkix.Name{CommonName: "localhost"}},
		"use a host name from the server's certificate": {DNSNames: []string{"db"}},
	} {
		if got := tlsHint(config, x509.HostnameError{Certificate: certificate, Host: config.Host}); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
