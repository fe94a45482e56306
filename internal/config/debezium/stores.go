package debezium

import (
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

// tlsOptions are Kafka's ssl.* options, which Confluent's converter repeats under a prefix.
func tlsOptions(prefix string) []Option {
	prefix += "ssl."
	const formats = "only JKS, PKCS12 and PEM stores are supported; convert it with keytool -importkeystore -deststoretype PKCS12"
	return []Option{
		{Name: prefix + "truststore.location"},
		{Name: prefix + "truststore.certificates"},
		{Name: prefix + "truststore.password", read: (*importer).readStorePassword},
		refused(prefix+"truststore.type", formats, "JKS", "PKCS12", "PEM"),
		{Name: prefix + "keystore.location"},
		{Name: prefix + "keystore.certificate.chain"},
		{Name: prefix + "keystore.key"},
		{Name: prefix + "keystore.password", read: (*importer).readStorePassword},
		refused(prefix+"keystore.type", formats, "JKS", "PKCS12", "PEM"),
		{Name: prefix + "key.password"},
		{Name: prefix + "endpoint.identification.algorithm", words: map[string]string{"": "none"}},
		{Name: prefix + "*", Status: Irrelevant},
	}
}

// readStorePassword does not insist on a placeholder that cannot be resolved: the store may be
// PEM, or replaced by a flag. If it does need the password, loading it names the option.
func (im *importer) readStorePassword(o *Option, s setting) {
	if _, err := im.resolve(s, nil); err != nil && !im.given(o.flag()) {
		im.notice(s.src, "not imported: %s; if the store has a password, set %s.file",
			strings.ReplaceAll(err.Error(), "\n", ", "), repair.Option(o.flag()))
		return
	}
	im.emit(o, s)
}
