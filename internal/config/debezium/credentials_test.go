package debezium_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/config/debezium"
)

// prefixed puts a prefix before each key of a list of keys and values.
func prefixed(prefix string, pairs ...string) []string {
	pairs = slices.Clone(pairs)
	for i := 0; i < len(pairs); i += 2 {
		pairs[i] = prefix + pairs[i]
	}
	return pairs
}

var javaStores = []string{
	"ssl.truststore.location", "/t.jks", "ssl.truststore.password", "a",
	"ssl.keystore.location", "/k.p12", "ssl.keystore.password", "b", "ssl.key.password", "c",
}

func TestKafkaCredentials(t *testing.T) {
	t.Parallel()
	producer := func(pairs ...string) []string { return prefixed("producer.override.", pairs...) }
	const module = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "
	run(t, []example{
		{name: "Java stores", options: producer(append([]string{"ssl.keystore.type", "PKCS12"}, javaStores...)...), flags: javaStores},
		{name: "JCEKS", options: producer("ssl.keystore.type", "JCEKS"), says: "!keytool -importkeystore"},
		{name: "unresolved store password", options: producer("ssl.truststore.password", "${NONE}"), says: "~set -ssl.truststore.password.file"},
		{
			name:    "OAuth extensions",
			options: producer("sasl.jaas.config", module+`clientId='id' extension_logicalCluster='lkc-1' extension_identityPoolId="p1,p2";`),
			flags:   []string{"sasl.oauthbearer.extensions", "identityPoolId=p1%2Cp2,logicalCluster=lkc-1", "sasl.oauthbearer.client.credentials.client.id", "id"},
		},
		{
			name:    "Strimzi OAuth",
			options: producer("sasl.jaas.config", module+`oauth.client.id="id" oauth.token.endpoint.uri="https://idp/token";`),
			flags:   []string{"sasl.oauthbearer.token.endpoint.url", "https://idp/token", "sasl.oauthbearer.client.credentials.client.id", "id"},
		},
		{
			name:    "client assertion",
			options: producer("sasl.oauthbearer.assertion.file", "/run/jwt"),
			flags:   []string{"sasl.oauthbearer.assertion.file", "/run/jwt"},
		},
		{
			name:    "Strimzi client assertion",
			options: producer("sasl.jaas.config", module+`oauth.client.assertion.location="/run/jwt";`),
			flags:   []string{"sasl.oauthbearer.assertion.file", "/run/jwt"},
		},
		{
			name:    "Strimzi token file",
			options: producer("sasl.jaas.config", module+`oauth.access.token.location="/run/a token" oauth.token.endpoint.uri="https://idp/token";`),
			flags:   []string{"sasl.oauthbearer.token.endpoint.url", "file:///run/a%20token"},
		},
		{name: "jwt-bearer grant", options: producer("sasl.oauthbearer.jwt.retriever.class", "JwtBearerJwtRetriever"), says: "~not the jwt-bearer grant"},
		{name: "other login options", options: producer("sasl.jaas.config", module+`ssl.truststore.password="hunter2";`), says: "^1 of the login module's options"},
		{
			name:    "unresolved OAuth login",
			options: producer("sasl.jaas.config", module+`clientSecret="${NONE}hunter2";`),
			flags:   []string{"sasl.oauthbearer.client.credentials.client.secret", "(lacks)", "sasl.password", "(unset)"},
		},
	})
}

func TestRegistryCredentials(t *testing.T) {
	t.Parallel()
	avro := func(pairs ...string) []string {
		return append([]string{"value.converter", "AvroConverter"}, prefixed("value.converter.", pairs...)...)
	}
	flags := func(pairs ...string) []string { return prefixed("value.converter.", pairs...) }
	stores := prefixed("schema.registry.", javaStores...)
	bearer := prefixed("bearer.auth.", "credentials.source", "OAUTHBEARER", "issuer.endpoint.url", "https://idp", "client.id", "id",
		"client.secret", "s", "scope", "registry", "logical.cluster", "lsrc-1", "identity.pool.id", "pool-1")
	run(t, []example{
		{name: "Java stores", options: avro(stores...), flags: flags(stores...)},
		{name: "stores without the prefix", options: avro(javaStores...), flags: flags(stores...)},
		{name: "OAuth", options: avro(bearer...), flags: flags(bearer...)},
		{name: "old name of the user", options: avro("schema.registry.basic.auth.user.info", "u:p"), flags: flags("basic.auth.user.info", "u:p")},
		{name: "headers", options: avro("request.header.X-A", "1,2", "request.header.X-B", "${HOST}"), flags: flags("request.headers", "X-A=1%2C2,X-B=pg")},
		{name: "proxy", options: avro("proxy.host", "squid", "proxy.port", "3128"), flags: flags("proxy.host", "squid", "proxy.port", "3128")},
		{name: "default context", options: avro("context.name.strategy", "io.confluent.kafka.serializers.context.NullContextNameStrategy")},
		{name: "custom context", options: avro("context.name.strategy", "com.example.ByTopic"), says: "!append /contexts/.NAME"},
		{
			name:    "inherited password",
			options: avro("basic.auth.credentials.source", "SASL_INHERIT", "sasl.jaas.config", `PlainLoginModule required username="u" password="p";`),
			flags:   flags("basic.auth.credentials.source", "USER_INFO", "basic.auth.user.info", "u:p"),
		},
		{
			name: "inherited OAuth client",
			options: avro("bearer.auth.credentials.source", "SASL_OAUTHBEARER_INHERIT", "bearer.auth.scope", "own", "sasl.oauthbearer.token.endpoint.url", "https://idp",
				"sasl.jaas.config", `OAuthBearerLoginModule required clientId="id" scope="kafka" extension_identityPoolId="pool-1";`),
			flags: flags(prefixed("bearer.auth.", "client.id", "id", "scope", "own", "identity.pool.id", "pool-1", "issuer.endpoint.url", "https://idp")...),
		},
	})
}

// The options of Confluent's AbstractKafkaSchemaSerDeConfig and AvroDataConfig.
const confluentOptions = `schema.registry.url max.schemas.per.subject normalize.schemas auto.register.schemas propagate.schema.tags
	use.schema.id id.compatibility.strict use.latest.version use.latest.with.metadata latest.compatibility.strict latest.cache.size
	latest.cache.ttl.sec schema.format rule.executors rule.actions rule.service.loader.enable basic.auth.credentials.source
	bearer.auth.credentials.source schema.registry.basic.auth.user.info basic.auth.user.info bearer.auth.token
	bearer.auth.issuer.endpoint.url bearer.auth.client.id bearer.auth.client.secret bearer.auth.scope bearer.auth.scope.claim.name
	bearer.auth.sub.claim.name bearer.auth.identity.pool.id bearer.auth.logical.cluster bearer.auth.cache.expiry.buffer.seconds
	bearer.auth.custom.provider.class context.name.strategy key.subject.name.strategy value.subject.name.strategy
	key.schema.id.serializer key.schema.id.deserializer value.schema.id.serializer value.schema.id.deserializer schema.reflection
	proxy.host proxy.port http.connect.timeout.ms http.read.timeout.ms max.retries retries.wait.ms retries.max.wait.ms
	schema.registry.ssl.protocol schema.registry.ssl.endpoint.identification.algorithm request.header.X enhanced.avro.schema.support
	scrub.invalid.names connect.meta.data schemas.cache.config allow.optional.map.keys flatten.singleton.union`

func TestNoConfluentOptionIsReportedAsIgnored(t *testing.T) {
	t.Parallel()
	options := []string{"value.converter", "AvroConverter"}
	for _, name := range strings.Fields(confluentOptions) {
		options = append(options, "value.converter."+name, "x")
	}
	if ignored := debezium.Import(files(with(options...))).Ignored; len(ignored) > 0 {
		t.Errorf("ignored: %q", ignored)
	}
}

func TestDatabaseCredentials(t *testing.T) {
	t.Parallel()
	key := []string{"database.sslkey", "/client.pk8", "database.sslpassword", "p"}
	run(t, []example{
		{name: "encrypted DER key", options: key, flags: key},
		{name: "driver prefix", options: []string{"driver.sslrootcert", "/ca.pem"}, flags: []string{"database.sslrootcert", "/ca.pem"}},
		{name: "default factory", options: []string{"database.sslfactory", "org.postgresql.ssl.LibPQFactory"}},
		{name: "RDS IAM", options: []string{"database.connection.factory.class", "io.debezium.connector.postgresql.connection.PostgresAwsIamConnectionFactory"},
			flags: []string{"database.auth", "aws-iam"}},
		{name: "custom connection factory", options: []string{"database.connection.factory.class", "com.example.Factory"}, says: "!Java classes are not supported"},
		{name: "driver tuning", options: []string{"database.socketTimeout", "30"}},
		{name: "other driver property", options: []string{"database.targetServerType", "primary"}, says: "^JDBC driver property"},
		{name: "typo", options: []string{"database.hostnme", "db"}, says: "?did you mean database.hostname?"},
	})
}

func TestDriverPropertiesThatProtectTheLogin(t *testing.T) {
	t.Parallel()
	mode := func(want string) []string { return []string{"database.sslmode", want} }
	run(t, []example{
		{name: "ssl", options: []string{"database.ssl", "true"}, flags: mode("verify-full")},
		{name: "driver's ssl", options: []string{"driver.ssl", "TRUE"}, flags: mode("verify-full")},
		{name: "ssl off", options: []string{"database.ssl", "false"}, flags: mode("(unset)")},
		{name: "ssl from a missing variable", options: []string{"database.ssl", "${env:MISSING}"}, flags: mode("(lacks)")},
		{name: "ssl without validation", options: []string{"database.ssl", "true", "database.sslfactory", "org.postgresql.ssl.NonValidatingFactory"}, flags: mode("require")},
		{name: "ssl with its mode", options: []string{"database.ssl", "true", "database.sslmode", "require"}, flags: mode("require")},
		{name: "ssl beside prefer", options: []string{"database.ssl", "true", "database.sslmode", "prefer"}, flags: mode("require")},
		{name: "driver's mode", options: []string{"driver.sslmode", "verify-ca"}, flags: mode("verify-ca")},
		{name: "driver's stricter mode", options: []string{"database.sslmode", "prefer", "driver.sslmode", "verify-full"}, flags: mode("verify-full")},
		{name: "driver's weaker mode", options: []string{"database.sslmode", "verify-full", "driver.sslmode", "prefer"}, flags: mode("verify-full")},
		{name: "channel binding", options: []string{"database.channelBinding", "require"}, says: "!channel_binding=require"},
		{name: "optional channel binding", options: []string{"database.channelBinding", "prefer"}, says: "^JDBC driver property"},
		{name: "authentication method", options: []string{"driver.requireAuth", "scram-sha-256"}, says: "!require_auth=scram-sha-256"},
		{name: "GSS encryption", options: []string{"database.gssEncMode", "require"}, says: "!-config.ignore=database.gssEncMode"},
		{name: "socket factory", options: []string{"database.socketFactory", "com.example.Factory"}, says: "!is not supported"},
	})
}
