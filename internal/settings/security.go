package settings

import (
	"errors"
	"regexp"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/router/kafka"
)

// listenerPrefix is the PLAINTEXT:// or SASL_SSL:// that Java's client accepts and ignores.
var listenerPrefix = regexp.MustCompile(`^[\w.-]+://`)

// parseBrokers reads bootstrap.servers.
func parseBrokers(text string) ([]string, error) {
	brokers := options.SplitList(text)
	for i, broker := range brokers {
		brokers[i] = listenerPrefix.ReplaceAllString(broker, "")
	}
	return brokers, nil
}

// checkBrokers validates the addresses alone, so that -config.print can do so without any files.
func (s *Settings) checkBrokers() error {
	return kafka.Config{BootstrapServers: s.Kafka.BootstrapServers}.Validate()
}

// declareKafkaSecurity adds the options for encrypting and authenticating broker connections.
func (s *Settings) declareKafkaSecurity(g *options.Group) {
	k := &s.Kafka.Security
	k.AWS = s.Database.AWS
	g.String(&k.Protocol, "security.protocol", "PLAINTEXT", "protocol used to connect to the brokers",
		options.OneOf("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"))
	g.String(&k.SASLMechanism, "sasl.mechanism", "", "SASL authentication mechanism",
		options.OneOf("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "AWS_MSK_IAM"))
	g.String(&k.SASLUsername, "sasl.username", "", "user `name`, for PLAIN and SCRAM")
	g.Secret(&k.SASLPassword, "sasl.password", "password")
	g.String(&k.OAuth.TokenEndpointURL, "sasl.oauthbearer.token.endpoint.url", "", "`URL` of the OAuth token endpoint (client credentials grant), or file:///PATH of a file with the access token", options.Address())
	g.String(&k.OAuth.ClientID, "sasl.oauthbearer.client.credentials.client.id", "", "OAuth client `id`")
	g.Secret(&k.OAuth.ClientSecret, "sasl.oauthbearer.client.credentials.client.secret", "OAuth client secret")
	g.String(&k.OAuth.AssertionFile, "sasl.oauthbearer.assertion.file", "", "`file` with a JWT that authenticates the OAuth client instead of its secret", options.Path())
	g.String(&k.OAuth.Scope, "sasl.oauthbearer.scope", "", "OAuth `scopes` to request")
	options.Parsed(g, &k.OAuth.Extensions, "sasl.oauthbearer.extensions", "",
		"comma-separated `name=value` SASL extensions; Confluent Cloud requires logicalCluster and identityPoolId", parseExtensions)
	g.Bool(&k.OAuth.URLEncode, "sasl.oauthbearer.header.urlencode", false, "URL-encode the OAuth client id and secret; the other form is tried if the endpoint rejects them")
	declareTLS(g, k, "")
	g.Rule(s.checkBrokers, "bootstrap.servers")
}

// declareTLS adds Kafka's ssl.* options, which Confluent's converter repeats under a prefix.
func declareTLS(g *options.Group, k *kafka.Security, prefix string) {
	prefix += "ssl."
	g.String(&k.SSLTruststoreLocation, prefix+"truststore.location", "", "PEM, JKS or PKCS#12 `file` with the CA certificates to trust instead of the system's", options.Path())
	g.Secret(&k.SSLTruststorePassword, prefix+"truststore.password", "password of a JKS or PKCS#12 trust store")
	g.String(&k.SSLTruststoreCertificates, prefix+"truststore.certificates", "", "trusted CA certificates as `PEM` text", options.Redacted(redactPrivateKey))
	g.String(&k.SSLKeystoreLocation, prefix+"keystore.location", "", "PEM, JKS or PKCS#12 `file` with the client's certificate chain and private key", options.Path())
	g.Secret(&k.SSLKeystorePassword, prefix+"keystore.password", "password of a JKS or PKCS#12 key store")
	g.String(&k.SSLKeystoreCertificateChain, prefix+"keystore.certificate.chain", "", "certificate chain as `PEM` text", options.Redacted(redactPrivateKey))
	g.Secret(&k.SSLKeystoreKey, prefix+"keystore.key", "private key as PEM text")
	g.Secret(&k.SSLKeyPassword, prefix+"key.password", "password of an encrypted private key")
	g.String(&k.SSLEndpointIdentificationAlgorithm, prefix+"endpoint.identification.algorithm", "https",
		"https verifies the server's host name against its certificate; none disables that check", options.OneOf("https", "none"))
}

// redactPrivateKey hides a PEM bundle that contains the key along with its certificates.
func redactPrivateKey(pem string) string {
	if strings.Contains(pem, "PRIVATE KEY") {
		return "***"
	}
	return pem
}

// The grammar of RFC 7628, section 3.1.
var (
	extensionName  = regexp.MustCompile(`^[A-Za-z]+$`)
	extensionValue = regexp.MustCompile(`^[ -~]+$`)
)

func parseExtensions(text string) (map[string]string, error) {
	extensions, err := options.SplitPairs(text)
	for name, value := range extensions {
		if !extensionName.MatchString(name) || name == "auth" || !extensionValue.MatchString(value) {
			return nil, errors.New("is not a list such as logicalCluster=lkc-1,identityPoolId=pool-1; names consist of letters, and auth is reserved")
		}
	}
	return extensions, err
}
