package security_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/url"
	"strings"
	"testing"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"github.com/twmb/franz-go/pkg/kmsg"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/outbox-relay/outbox-relay/test/harness/certs"
)

const storePassword = "Xy7MarkerStore"

func der(pemBlock []byte) []byte {
	block, _ := pem.Decode(pemBlock)
	return block.Bytes
}

func keyPair(t testing.TB, issued certs.Issued) tls.Certificate {
	t.Helper()
	pair, err := tls.X509KeyPair(issued.Certificate, issued.Key)
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

func pkcs12Store(t testing.TB, issued certs.Issued) []byte {
	t.Helper()
	pair := keyPair(t, issued)
	store, err := pkcs12.Modern.Encode(pair.PrivateKey, pair.Leaf, nil, storePassword)
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func jksTrustStore(t testing.TB, ca *certs.Authority) []byte {
	t.Helper()
	store := jks.New()
	entry := jks.TrustedCertificateEntry{Certificate: jks.Certificate{Type: "X509", Content: der(ca.Certificate())}}
	if err := store.SetTrustedCertificateEntry("ca", entry); err != nil {
		t.Fatal(err)
	}
	var content bytes.Buffer
	if err := store.Store(&content, []byte(storePassword)); err != nil {
		t.Fatal(err)
	}
	return content.Bytes()
}

// connectorFile writes a connector's properties. lines are added to them.
func connectorFile(t testing.TB, lines ...string) string {
	t.Helper()
	const connector = `connector.class=io.debezium.connector.postgresql.PostgresConnector
plugin.name=pgoutput
topic.prefix=shop
publication.name=outbox_relay
publication.autocreate.mode=filtered
table.include.list=public.outbox
snapshot.mode=no_data
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
transforms=outbox
transforms.outbox.type=io.debezium.transforms.outbox.EventRouter
`
	return file(t, "connector.properties", []byte(connector+strings.Join(lines, "\n")))
}

// importedWorker connects with nothing but a Connect worker's producer.* options.
func importedWorker(t *testing.T, c *cluster) {
	trust := []string{"ssl.truststore.location=" + file(t, "trust.jks", jksTrustStore(t, c.own)), "ssl.truststore.password=" + storePassword}
	client := issue(t, c.own, certs.Subject{Name: certSubject})
	continued := func(pemBlock []byte) string {
		return strings.ReplaceAll(strings.TrimSpace(string(pemBlock)), "\n", " \\\n  ")
	}
	for name, test := range map[string]struct {
		user     string
		brokers  string
		producer []string
	}{
		"JKS and PKCS12": {users["mTLS"], "SSL://" + c.at("MTLS"), append([]string{
			"security.protocol=SSL",
			"ssl.keystore.type=PKCS12",
			"ssl.keystore.location=" + file(t, "client.p12", pkcs12Store(t, client)),
			"ssl.keystore.password=" + storePassword,
		}, trust...)},
		"inline PEM": {users["mTLS"], c.at("MTLS"), []string{
			"security.protocol=SSL",
			"ssl.truststore.certificates=" + continued(c.own.Certificate()),
			"ssl.keystore.certificate.chain=" + continued(client.Certificate),
			"ssl.keystore.key=" + continued(client.Key),
		}},
		"OAuth with extensions": {clientID, "SASL_SSL://" + c.at("OAUTH"), append([]string{
			"security.protocol=SASL_SSL",
			"sasl.mechanism=OAUTHBEARER",
			"sasl.oauthbearer.token.endpoint.url=" + c.issuer.URL + "/token",
			fmt.Sprintf("sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "+
				"clientId=%q clientSecret=%q scope=%q extension_logicalCluster='lkc-1';", clientID, clientSecret, audience),
		}, trust...)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newOutbox(t, c)
			c.allow(t, test.user, o.topic, kmsg.ACLOperationWrite)
			worker := "group.id=connect\nbootstrap.servers=" + test.brokers + "\nproducer." + strings.Join(test.producer, "\nproducer.")
			r := stream(t, nil, o.args([]string{"-config.strict", "-config", connectorFile(t), "-config", file(t, "worker.properties", []byte(worker))})...)
			o.insert(t)
			o.arrived(t, c, 1)
			r.Stop(t)
			hides(t, "the log", r.Stderr(), storePassword, clientSecret)
		})
	}
}

// jdbcCredentials connects with the files and URLs that PostgreSQL's JDBC driver uses.
func jdbcCredentials(t *testing.T, d *database) {
	client := issue(t, d.own, certs.Subject{Name: certRole})
	key, err := x509.MarshalPKCS8PrivateKey(keyPair(t, client).PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	bom := []byte("\ufeff")
	root := file(t, "root.crt", append(bom, d.own.Certificate()...))
	cert, pk8, p12 := file(t, "client.crt", append(bom, client.Certificate...)), file(t, "client.pk8", key), file(t, "client.p12", pkcs12Store(t, client))
	jdbc := func(query url.Values) []string {
		return []string{"-database.url", fmt.Sprintf("jdbc:postgresql://127.0.0.1:%d/%s?%s", d.Server.Port(), d.Name, query.Encode())}
	}
	connector := func(lines ...string) []string {
		address := fmt.Sprintf("database.hostname=127.0.0.1\ndatabase.port=%d\ndatabase.dbname=%s\ndatabase.user=%s", d.Server.Port(), d.Name, certRole)
		return []string{"-config.strict", "-config", connectorFile(t, append(lines, address, "database.sslmode=verify-full", "database.sslrootcert="+root)...)}
	}
	role := unique("Relay Group ")
	d.Exec(t, fmt.Sprintf(`CREATE ROLE %q LOGIN REPLICATION PASSWORD '%s' IN ROLE scram`, role, password))
	for name, test := range map[string]struct {
		args []string
		code int
		want string
	}{
		"JDBC URL":           {args: jdbc(url.Values{"user": {role}, "password": {password}, "ssl": {"true"}, "sslrootcert": {root}})},
		"role with a space":  {args: d.args("nobody", "127.0.0.1", "-database.user", role, "-database.password.file", file(t, "pw", append(bom, password...)))},
		"DER key in a URL":   {args: jdbc(url.Values{"user": {certRole}, "sslmode": {"verify-ca"}, "sslrootcert": {root}, "sslcert": {cert}, "sslkey": {pk8}})},
		"imported DER key":   {args: connector("database.sslcert="+cert, "database.sslkey="+pk8)},
		"imported PKCS12":    {args: connector("database.sslkey="+p12, "database.sslpassword="+storePassword)},
		"wrong key password": {args: connector("database.sslkey="+p12, "database.sslpassword=wrong"), code: exitConfig, want: "database.sslpassword: "},
		"require verifies with a CA": {
			args: d.args(d.scramRole, "127.0.0.1", "-database.sslmode", "require", "-database.sslrootcert", d.wrongTrust, "-database.password", password),
			code: exitRestart,
			want: "-database.sslrootcert",
		},
	} {
		t.Run(name, func(t *testing.T) {
			output := check(t, test.code, test.want, nil, append(test.args, "-slot.name", d.Name, "-bootstrap.servers", d.bootstrap)...)
			hides(t, "-check", output, password, url.QueryEscape(password), storePassword)
		})
	}
}
