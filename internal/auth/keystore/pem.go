package keystore

import (
	"crypto"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"regexp"
	"strings"
)

var (
	pemBlock   = regexp.MustCompile(`(?s)-----BEGIN ([A-Z0-9 ]+)-----(.*?)-----END [A-Z0-9 ]+-----`)
	pemHeader  = regexp.MustCompile(`(Proc-Type|DEK-Info):\s*(\S+)`)
	headerLine = regexp.MustCompile(`(?m)^.*:.*$`)
	lineBreaks = strings.NewReplacer(`\n`, "\n", `\r`, "\n", `\`, "")
)

// decodePEM is more lenient than encoding/pem. Configuration files and environment
// variables indent PEM, join it into one line, or spell its line breaks as \n.
func decodePEM(data []byte) []*pem.Block {
	var blocks []*pem.Block
	for _, match := range pemBlock.FindAllSubmatch(data, -1) {
		block := &pem.Block{Type: string(match[1]), Headers: map[string]string{}}
		body := lineBreaks.Replace(string(match[2]))
		if strings.Contains(body, ":") {
			for _, header := range pemHeader.FindAllStringSubmatch(body, -1) {
				block.Headers[header[1]] = header[2]
			}
			body = headerLine.ReplaceAllString(pemHeader.ReplaceAllString(body, ""), "")
		}
		var err error
		if block.Bytes, err = base64.StdEncoding.DecodeString(strings.Join(strings.Fields(body), "")); err == nil {
			blocks = append(blocks, block)
		}
	}
	return blocks
}

// commentLine keeps a CA certificate that was commented out from being trusted.
var commentLine = regexp.MustCompile(`(?m)^[ \t]*#.*$`)

// parseCertificates reads DER or PEM. Like crypto/x509, it skips the certificates of a
// bundle that it cannot parse.
func parseCertificates(data []byte) []*x509.Certificate {
	if certificates, err := x509.ParseCertificates(data); err == nil {
		return certificates
	}
	var certificates []*x509.Certificate
	for _, block := range decodePEM(commentLine.ReplaceAll(data, nil)) {
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			certificates = append(certificates, certificate)
		}
	}
	return certificates
}

// parseKey reads the first private key of DER or PEM data.
func parseKey(data []byte, password Password) (crypto.PrivateKey, error) {
	block := &pem.Block{Bytes: data}
	for _, candidate := range decodePEM(data) {
		if strings.HasSuffix(candidate.Type, "PRIVATE KEY") {
			block = candidate
			break
		}
	}
	decrypt := decryptorFor(block)
	if decrypt == nil {
		return parsePlainKey(block.Bytes)
	}
	secret, err := password.read()
	if err != nil {
		return nil, &PasswordError{OfKey: true, Err: err}
	}
	der, err := decrypt(secret)
	if err != nil {
		return nil, err
	}
	key, err := parsePlainKey(der)
	if err != nil {
		return nil, &PasswordError{OfKey: true, Err: password.rejection()}
	}
	return key, nil
}

func parsePlainKey(der []byte) (crypto.PrivateKey, error) {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	return nil, errNoKey
}
