package keystore

import (
	"bytes"
	"crypto/sha1"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"golang.org/x/text/encoding/charmap"
	"software.sslmate.com/src/go-pkcs12"
)

var (
	magicJKS   = []byte{0xfe, 0xed, 0xfe, 0xed}
	magicJCEKS = []byte{0xce, 0xce, 0xce, 0xce}
)

const convertAdvice = "convert it:\n\tkeytool -importkeystore -srckeystore old.store -destkeystore new.store -deststoretype "

func isJKS(data []byte) bool {
	return bytes.HasPrefix(data, magicJKS) || bytes.HasPrefix(data, magicJCEKS)
}

// isPKCS12 looks for a sequence that starts with version 3, also in BER's indefinite form.
func isPKCS12(data []byte) bool {
	var header struct{ Version int }
	_, err := asn1.Unmarshal(data, &header)
	return err == nil && header.Version == 3 || bytes.HasPrefix(data, []byte{0x30, 0x80, 0x02, 0x01, 0x03})
}

// forJKS encodes a password for the library, which treats each byte as a character.
func (p Password) forJKS() ([]byte, error) {
	secret, err := p.read()
	if err != nil {
		return nil, err
	}
	encoded, err := charmap.ISO8859_1.NewEncoder().Bytes([]byte(secret))
	if err != nil {
		return nil, errors.New("JKS passwords with characters outside ISO 8859-1 are not supported; change the password")
	}
	return encoded, nil
}

// loadJKS skips the integrity check if there is no password, as Java does.
func loadJKS(data []byte, password Password) (jks.KeyStore, error) {
	store := jks.New(jks.WithOrderedAliases(), jks.WithCaseExactAliases())
	if bytes.HasPrefix(data, magicJCEKS) {
		return store, errors.New("the JCEKS format is not supported; " + convertAdvice + "PKCS12")
	}
	secret, err := password.forJKS()
	if err != nil {
		return store, &PasswordError{Err: err}
	}
	reader := bytes.NewReader(data)
	err = store.Load(reader, secret)
	if isDigestError(err) && password == nil {
		withoutTrailer := data[:len(data)-reader.Len()]
		err = store.Load(bytes.NewReader(signedWithoutPassword(withoutTrailer)), nil)
	}
	switch {
	case isDigestError(err):
		return store, &PasswordError{Err: password.rejection()}
	case err != nil:
		return store, fmt.Errorf("corrupt JKS store: %w", err)
	}
	return store, nil
}

// isDigestError reads the error's text, because the library has no sentinel for it.
func isDigestError(err error) bool {
	return err != nil && strings.Contains(err.Error(), "invalid digest")
}

// jksDigestSalt is the fixed text that the JKS format hashes between the password and the content.
const jksDigestSalt = "Mighty Aphrodite"

// signedWithoutPassword returns a copy of a store whose final digest is that of an empty password. The library loads no
// entry from a store whose digest it cannot verify.
func signedWithoutPassword(store []byte) []byte {
	content := store[:len(store)-sha1.Size]
	digest := sha1.Sum(slices.Concat([]byte(jksDigestSalt), content))
	return slices.Concat(content, digest[:])
}

// trustedInJKS returns what Java trusts: certificate entries and the leaves of key entries.
func trustedInJKS(data []byte, password Password) ([]*x509.Certificate, error) {
	store, err := loadJKS(data, password)
	if err != nil {
		return nil, err
	}
	var certificates []*x509.Certificate
	for _, alias := range store.Aliases() {
		if entry, err := store.GetTrustedCertificateEntry(alias); err == nil {
			certificates = append(certificates, parseCertificates(entry.Certificate.Content)...)
		} else if chain, err := store.GetPrivateKeyEntryCertificateChain(alias); err == nil && len(chain) > 0 {
			certificates = append(certificates, parseCertificates(chain[0].Content)...)
		}
	}
	return certificates, nil
}

// keyPairInJKS returns the key entry whose alias sorts first.
func keyPairInJKS(data []byte, passwords Passwords) (tls.Certificate, error) {
	store, err := loadJKS(data, passwords.Store)
	if err != nil {
		return tls.Certificate{}, err
	}
	aliases := store.Aliases()
	first := slices.IndexFunc(aliases, store.IsPrivateKeyEntry)
	if first < 0 {
		return tls.Certificate{}, errors.New("the JKS store contains no private key; check that it is not the trust store")
	}
	password := passwords.Key
	if password == nil {
		password = passwords.Store
	}
	secret, err := password.forJKS()
	if err != nil {
		return tls.Certificate{}, &PasswordError{OfKey: true, Err: err}
	}
	entry, err := store.GetPrivateKeyEntry(aliases[first], secret)
	if err != nil {
		return tls.Certificate{}, &PasswordError{OfKey: password != nil, Err: password.rejection()}
	}
	var chain []byte
	for _, certificate := range entry.CertificateChain {
		chain = append(chain, certificate.Content...)
	}
	return KeyPair(chain, entry.PrivateKey, Passwords{})
}

func trustedInPKCS12(data []byte, password Password) ([]*x509.Certificate, error) {
	secret, err := password.read()
	if err != nil {
		return nil, &PasswordError{Err: err}
	}
	certificates, err := pkcs12.DecodeTrustStore(data, secret)
	if err == nil {
		return certificates, nil
	}
	if _, leaf, others, err := pkcs12.DecodeChain(data, secret); err == nil { // One file serves as both stores.
		return append(others, leaf), nil
	}
	if certificates, err := pkcs12.DecodeTrustStore(data, ""); err == nil { // The JDK's cacerts ignores its password.
		return certificates, nil
	}
	return nil, pkcs12Error(err, password)
}

func keyPairInPKCS12(data []byte, passwords Passwords) (tls.Certificate, error) {
	password := passwords.Store
	if password == nil {
		password = passwords.Key
	}
	secret, err := password.read()
	if err != nil {
		return tls.Certificate{}, &PasswordError{Err: err}
	}
	key, first, others, err := pkcs12.DecodeChain(data, secret)
	if err != nil {
		return tls.Certificate{}, pkcs12Error(err, password)
	}
	certificates, err := leafFirst(key, slices.Insert(others, 0, first))
	if err != nil {
		return tls.Certificate{}, err
	}
	return assemble(key, issuerChain(certificates)), nil
}

func pkcs12Error(err error, password Password) error {
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return &PasswordError{Err: password.rejection()}
	}
	return fmt.Errorf("cannot read the PKCS#12 store: %w; if it works in Java, %sJKS", err, convertAdvice)
}
