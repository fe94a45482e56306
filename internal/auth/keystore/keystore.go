// Package keystore parses certificates and private keys in PEM, DER, JKS and PKCS#12
// format. It detects the format from the content. Errors never quote the content.
package keystore

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
)

// Password returns a password. It is called only if the content needs one, and may be nil.
type Password func() (string, error)

func (p Password) read() (string, error) {
	if p == nil {
		return "", nil
	}
	return p()
}

// rejection is the reason why this password did not work.
func (p Password) rejection() error {
	if p == nil {
		return errors.New("the content is encrypted, but no password is set")
	}
	return errors.New("the password is incorrect, or the file is corrupt")
}

// Passwords unlock a key store. In a Java store, Key defaults to Store.
type Passwords struct{ Store, Key Password }

// PasswordError reports a missing, unreadable or incorrect password.
type PasswordError struct {
	OfKey bool // the private key's password rather than the store's
	Err   error
}

func (e *PasswordError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *PasswordError) Unwrap() error { return e.Err }

var (
	errNoCertificate = errors.New("no certificate found; expected PEM, DER, JKS or PKCS#12")
	errNoKey         = errors.New("no private key found; expected PEM, DER, JKS or PKCS#12")
)

// AddTrusted adds the certificates of a trust store to pool.
func AddTrusted(pool *x509.CertPool, data []byte, password Password) error {
	var certificates []*x509.Certificate
	var err error
	switch {
	case isJKS(data):
		certificates, err = trustedInJKS(data, password)
	case isPKCS12(data):
		certificates, err = trustedInPKCS12(data, password)
	default:
		certificates = parseCertificates(data)
	}
	if err == nil && len(certificates) == 0 {
		return errNoCertificate
	}
	for _, certificate := range certificates {
		pool.AddCert(certificate)
	}
	return err
}

// KeyPair returns a client certificate. If key is a JKS or PKCS#12 store, chain is ignored.
func KeyPair(chain, key []byte, passwords Passwords) (tls.Certificate, error) {
	switch {
	case isJKS(key):
		return keyPairInJKS(key, passwords)
	case isPKCS12(key):
		return keyPairInPKCS12(key, passwords)
	}
	private, err := parseKey(key, passwords.Key)
	if err != nil {
		return tls.Certificate{}, err
	}
	certificates, err := leafFirst(private, parseCertificates(chain))
	return assemble(private, certificates), err
}

// leafFirst moves the certificate that belongs to key to the front.
func leafFirst(key crypto.PrivateKey, certificates []*x509.Certificate) ([]*x509.Certificate, error) {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil, errors.New("unsupported private key type; use RSA, ECDSA or Ed25519")
	}
	if len(certificates) == 0 {
		return nil, errNoCertificate
	}
	for i, certificate := range certificates {
		public, ok := certificate.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
		if ok && public.Equal(signer.Public()) {
			return slices.Concat(certificates[i:i+1], certificates[:i], certificates[i+1:]), nil
		}
	}
	return nil, errors.New("the private key does not match any certificate")
}

// issuerChain returns the first certificate and its issuers, without unrelated ones.
func issuerChain(certificates []*x509.Certificate) []*x509.Certificate {
	chain := []*x509.Certificate{certificates[0]}
	for {
		issuer := slices.IndexFunc(certificates, func(c *x509.Certificate) bool {
			return bytes.Equal(c.RawSubject, chain[len(chain)-1].RawIssuer) && !slices.ContainsFunc(chain, c.Equal)
		})
		if issuer < 0 {
			return chain
		}
		chain = append(chain, certificates[issuer])
	}
}

func assemble(key crypto.PrivateKey, chain []*x509.Certificate) tls.Certificate {
	pair := tls.Certificate{PrivateKey: key}
	for _, certificate := range chain {
		pair.Certificate = append(pair.Certificate, certificate.Raw)
	}
	return pair
}
