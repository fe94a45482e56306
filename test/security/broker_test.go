package security_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/certs"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkaserver"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// cluster is a broker with a way in for each kind of proof, and ACLs.
type cluster struct {
	*kafkaserver.Cluster
	authorities
	issuer *issuer
}

// The users of the broker.
const (
	saslUser     = "relay-user"
	saslPassword = "Xy7MarkerSaslPassword"
	certSubject  = "relay-cert"
)

// tokenLife is short, so that sessions end under a relay's hands: the broker wants a new token before.
const tokenLife = 6 * time.Second

func newBroker(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{authorities: newAuthorities(t), issuer: newIssuer(t, tokenLife)}
	store := file(t, "broker.pem", issue(t, c.own, certs.Subject{Name: "broker", IPs: loopback}).KeyStore())
	const package_ = "org.apache.kafka.common.security."
	settings := map[string]string{
		"authorizer.class.name":                                              "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                                                        "User:ANONYMOUS", // the tests and the brokers themselves
		"listener.name.mtls.ssl.client.auth":                                 "required",
		"listener.name.scram.sasl.enabled.mechanisms":                        "SCRAM-SHA-256,SCRAM-SHA-512,PLAIN",
		"listener.name.scram.scram-sha-256.sasl.jaas.config":                 package_ + "scram.ScramLoginModule required;",
		"listener.name.scram.scram-sha-512.sasl.jaas.config":                 package_ + "scram.ScramLoginModule required;",
		"listener.name.scram.plain.sasl.jaas.config":                         package_ + `plain.PlainLoginModule required user_` + saslUser + `="` + saslPassword + `";`,
		"listener.name.oauth.sasl.enabled.mechanisms":                        "OAUTHBEARER",
		"listener.name.oauth.oauthbearer.sasl.jaas.config":                   package_ + "oauthbearer.OAuthBearerLoginModule required;",
		"listener.name.oauth.oauthbearer.sasl.server.callback.handler.class": package_ + "oauthbearer.OAuthBearerValidatorCallbackHandler",
		"listener.name.oauth.sasl.oauthbearer.jwks.endpoint.url":             c.issuer.URL + "/keys",
		"listener.name.oauth.sasl.oauthbearer.expected.audience":             audience,
		"listener.name.oauth.sasl.oauthbearer.expected.issuer":               c.issuer.URL,
		"listener.name.oauth.oauthbearer.connections.max.reauth.ms":          "3600000",
	}
	for _, name := range []string{"mtls", "scram", "oauth"} {
		for setting, value := range map[string]string{"keystore.type": "PEM", "keystore.location": store, "truststore.type": "PEM", "truststore.location": c.trust} {
			settings["listener.name."+name+".ssl."+setting] = value
		}
	}
	c.Cluster = kafkatest.New(t, kafkaserver.Config{
		Settings:   settings,
		Listeners:  map[string]kafkaserver.Listener{"MTLS": {Protocol: "SSL"}, "SCRAM": {Protocol: "SASL_SSL"}, "OAUTH": {Protocol: "SASL_SSL"}},
		FormatArgs: []string{"--add-scram", scramUser("SCRAM-SHA-256", saslPassword), "--add-scram", scramUser("SCRAM-SHA-512", saslPassword)},
		JVMFlags:   []string{"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=" + c.issuer.URL + "/keys"},
	})
	c.awaitTLS(t)
	return c
}

// awaitTLS makes the broker's first TLS connection. Its JVM loads and compiles the code for that only now, and on a busy
// machine, that can take longer than -check waits for an answer.
func (c *cluster) awaitTLS(t *testing.T) {
	t.Helper()
	issued := issue(t, c.own, certs.Subject{Name: certSubject})
	pair, err := tls.X509KeyPair(issued.Certificate, issued.Key)
	if err != nil {
		t.Fatal(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(c.at("MTLS")), kgo.DialTLSConfig(&tls.Config{RootCAs: c.own.Pool(), Certificates: []tls.Certificate{pair}}))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	wait.Until(t, within, "the broker answers over TLS", client.Ping)
}

// at is the address of the broker's way in of that name.
func (c *cluster) at(listener string) string { return c.ListenerAddrs(listener)[0] }

func scramUser(mechanism, password string) string {
	return fmt.Sprintf("%s=[name=%s,password=%s]", mechanism, saslUser, password)
}

// allow lets a user do something with a topic.
func (c *cluster) allow(t testing.TB, user, topic string, operations ...kmsg.ACLOperation) {
	t.Helper()
	admin := kadm.NewClient(kafkatest.NewClient(t, c.Cluster))
	acls := kadm.NewACLs().Allow("User:" + user).AllowHosts().Topics(topic).Operations(operations...).ResourcePatternType(kadm.ACLPatternLiteral)
	results, err := admin.CreateACLs(wait.Context(t, within), acls)
	if err == nil {
		for _, r := range results {
			if r.Err != nil {
				err = r.Err
			}
		}
	}
	if err != nil {
		t.Fatalf("allow %s %v on %s: %v", user, operations, topic, err)
	}
	wait.Until(t, within, "the broker has the rights from its controller", func(ctx context.Context) error {
		known, err := admin.DescribeACLs(ctx, acls)
		for _, r := range known {
			if len(r.Described) == 0 {
				return fmt.Errorf("not %s yet", r.Operation)
			}
		}
		return err
	})
}

// outbox is a database that lets the relay in without proof, with a topic of its own.
type outbox struct {
	*pgtest.DB
	topic string
}

func newOutbox(t *testing.T, c *cluster) *outbox {
	t.Helper()
	o := &outbox{DB: pgtest.NewDB(t), topic: unique("orders.")}
	o.Exec(t, schema.DDL)
	proctest.SetUp(t, o.args()...)
	kafkatest.Topic(t, c.Cluster, o.topic, 1)
	return o
}

// args are a relay's that sends everything to one topic. more are several lists of further ones.
func (o *outbox) args(more ...[]string) []string {
	return append([]string{"-database.url", o.DSN, "-slot.name", strings.ReplaceAll(o.topic, ".", "_"), "-route.topic.replacement", o.topic}, slices.Concat(more...)...)
}

func (o *outbox) insert(t testing.TB) {
	t.Helper()
	o.Exec(t, "INSERT INTO outbox VALUES (gen_random_uuid(), 'Order', '1', 'Created', '{}')")
}

// arrived reads so many events as another client.
func (o *outbox) arrived(t testing.TB, c *cluster, events int) {
	t.Helper()
	kafkatest.Read(t, c.Addrs(), kafkatest.Count(events), o.topic)
}

// secured are the ways into the broker, by name, each with what it takes.
func (c *cluster) secured(t testing.TB) map[string][]string {
	t.Helper()
	store := file(t, "relay.pem", issue(t, c.own, certs.Subject{Name: certSubject}).KeyStore())
	secret := file(t, "sasl", []byte(saslPassword+"\n"))
	oauth := file(t, "oauth", []byte(clientSecret+"\n"))
	scram := func(mechanism string) []string {
		return []string{"-bootstrap.servers", c.at("SCRAM"), "-security.protocol", "SASL_SSL", "-sasl.mechanism", mechanism,
			"-sasl.username", saslUser, "-sasl.password.file", secret, "-ssl.truststore.location", c.trust}
	}
	return map[string][]string{
		"mTLS":          {"-bootstrap.servers", c.at("MTLS"), "-security.protocol", "SSL", "-ssl.truststore.location", c.trust, "-ssl.keystore.location", store},
		"PLAIN":         scram("PLAIN"),
		"SCRAM-SHA-256": scram("SCRAM-SHA-256"),
		"SCRAM-SHA-512": scram("SCRAM-SHA-512"),
		"OAUTHBEARER": {"-bootstrap.servers", c.at("OAUTH"), "-security.protocol", "SASL_SSL", "-sasl.mechanism", "OAUTHBEARER", "-ssl.truststore.location", c.trust,
			"-sasl.oauthbearer.token.endpoint.url", c.issuer.URL + "/token", "-sasl.oauthbearer.client.credentials.client.id", clientID,
			"-sasl.oauthbearer.client.credentials.client.secret.file", oauth, "-sasl.oauthbearer.scope", audience},
	}
}

// users are the names that the ways lead to, as the broker's ACLs know them.
var users = map[string]string{"mTLS": "CN=" + certSubject, "PLAIN": saslUser, "SCRAM-SHA-256": saslUser, "SCRAM-SHA-512": saslUser, "OAUTHBEARER": clientID}

// TestKafka is one test, because a broker takes seconds to start.
func TestKafka(t *testing.T) {
	t.Parallel()
	c := newBroker(t)
	t.Run("at once", func(t *testing.T) {
		for name, test := range map[string]func(*testing.T, *cluster){
			"what is refused": whatIsRefused, "rights": rights, "every way in": everyWayIn,
			"imported worker": importedWorker, "unnormalized password": unnormalizedPassword,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, c)
			})
		}
	})
	t.Run("sessions that end", func(t *testing.T) { sessionsThatEnd(t, c) }) // counts all tokens that are asked for
	t.Run("password rotated", func(t *testing.T) { passwordRotated(t, c) })  // restarts the broker
}

// everyWayIn gives each secret in every way at the most talkative level, and looks for them in all that the relay writes
// and serves.
func everyWayIn(t *testing.T, c *cluster) {
	ways, store := c.secured(t), issue(t, c.own, certs.Subject{Name: certSubject})
	token := c.issuer.sign(map[string]any{"iss": c.issuer.URL, "sub": clientID, "aud": audience, "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix()})
	const noSecret = "-sasl.oauthbearer.client.credentials.client.secret.file="
	secrets := []string{saslPassword, clientSecret, assertion, token, strings.Split(string(store.Key), "\n")[1]}
	tests := []struct {
		name, way string
		args, env []string
	}{
		{"mTLS", "mTLS", nil, nil},
		{"key as an option", "mTLS", []string{"-ssl.keystore.location", "", "-ssl.keystore.key", string(store.Key), "-ssl.keystore.certificate.chain", string(store.Certificate)}, nil},
		{"key in the environment", "mTLS", []string{"-ssl.keystore.location", "", "-ssl.keystore.certificate.chain", string(store.Certificate)}, []string{"OUTBOX_RELAY_SSL_KEYSTORE_KEY=" + string(store.Key)}},
		{"SCRAM-SHA-256, password in a file", "SCRAM-SHA-256", nil, nil},
		{"SCRAM-SHA-512, password as an option", "SCRAM-SHA-512", []string{"-sasl.password.file", "", "-sasl.password", saslPassword}, nil},
		{"PLAIN, password in the environment", "PLAIN", []string{"-sasl.password.file", ""}, []string{"OUTBOX_RELAY_SASL_PASSWORD=" + saslPassword}},
		{"OAUTHBEARER, secret in a file", "OAUTHBEARER", nil, nil},
		{"OAUTHBEARER, secret as an option", "OAUTHBEARER", []string{"-sasl.oauthbearer.client.credentials.client.secret.file", "", "-sasl.oauthbearer.client.credentials.client.secret", clientSecret}, nil},
		{"OAUTHBEARER, client assertion", "OAUTHBEARER", []string{noSecret, "-sasl.oauthbearer.assertion.file", file(t, "assertion", []byte(assertion))}, nil},
		{"OAUTHBEARER, token in a file", "OAUTHBEARER", []string{noSecret, "-sasl.oauthbearer.token.endpoint.url", "file://" + file(t, "token", []byte(token))}, nil},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			o := newOutbox(t, c)
			c.allow(t, users[test.way], o.topic, kmsg.ACLOperationWrite, kmsg.ACLOperationDescribeConfigs)
			o.insert(t)
			hidesAll(t, visitor{}, test.env, o.args(ways[test.way], test.args, []string{"-snapshot.mode", "initial"}), secrets)
			o.arrived(t, c, 1)
		})
	}
}

func whatIsRefused(t *testing.T, c *cluster) {
	ways := c.secured(t)
	const wrong = "Xy7MarkerWrong"
	foreign := file(t, "foreign.pem", issue(t, c.other, certs.Subject{Name: certSubject}).KeyStore())
	byName := strings.ReplaceAll(c.at("MTLS"), "127.0.0.1", "localhost")
	tests := []struct {
		name, way string
		args      []string
		code      int
		option    string
	}{
		{"wrong password, SCRAM", "SCRAM-SHA-256", []string{"-sasl.password.file", "", "-sasl.password", wrong}, exitRestart, "sasl.username, sasl.password"},
		{"wrong password, PLAIN", "PLAIN", []string{"-sasl.password.file", "", "-sasl.password", wrong}, exitRestart, "sasl.username, sasl.password"},
		{"another authority", "SCRAM-SHA-256", []string{"-ssl.truststore.location", c.wrongTrust}, exitRestart, "ssl.truststore.location"},
		{"the system's authorities", "SCRAM-SHA-256", []string{"-ssl.truststore.location", ""}, exitRestart, "ssl.truststore.location"},
		{"another name", "mTLS", []string{"-bootstrap.servers", byName}, exitRestart, "ssl.endpoint.identification.algorithm"},
		{"no client certificate", "mTLS", []string{"-ssl.keystore.location", ""}, exitRestart, "ssl.keystore.location"},
		{"client certificate of another authority", "mTLS", []string{"-ssl.keystore.location", foreign}, exitRestart, "ssl.keystore.location"},
		{"key store missing", "mTLS", []string{"-ssl.keystore.location", filepath.Join(t.TempDir(), "none")}, exitConfig, "ssl.keystore.location"},
		{"no key", "mTLS", []string{"-ssl.keystore.location", "", "-ssl.keystore.key", wrong, "-ssl.keystore.certificate.chain", "PRIVATE KEY " + wrong}, exitConfig, "ssl.keystore.key"},
		{"mechanism that is off", "OAUTHBEARER", []string{"-bootstrap.servers", c.at("SCRAM")}, exitConfig, "sasl.mechanism"},
		{"wrong secret", "OAUTHBEARER", []string{"-sasl.oauthbearer.client.credentials.client.secret.file", "", "-sasl.oauthbearer.client.credentials.client.secret", wrong}, exitRestart, "client.credentials.client.secret"},
		{"token for somebody else", "OAUTHBEARER", []string{"-sasl.oauthbearer.scope", "other"}, exitRestart, "sasl.oauthbearer.expected"},
		{"no such endpoint", "OAUTHBEARER", []string{"-sasl.oauthbearer.token.endpoint.url", c.issuer.URL + "/none"}, exitConfig, "sasl.oauthbearer.token.endpoint.url"},
	}
	o := newOutbox(t, c)
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			hides(t, "the refusal", check(t, test.code, test.option, nil, o.args(ways[test.way], test.args, []string{"-log.level", "trace"})...), wrong)
		})
	}
}

// rights says what a user lacks, and what gives it.
func rights(t *testing.T, c *cluster) {
	o := newOutbox(t, c)
	args := o.args(c.secured(t)["mTLS"])
	user := users["mTLS"]
	check(t, exitConfig, "--operation Describe --operation Write --topic "+o.topic, nil, args...) // or Write alone, which implies it
	c.allow(t, user, o.topic, kmsg.ACLOperationDescribe)
	check(t, exitConfig, "ACL Write on topic "+o.topic, nil, args...)
	c.allow(t, user, o.topic, kmsg.ACLOperationWrite)
	check(t, 0, "--operation DescribeConfigs --topic "+o.topic, nil, args...)
	creating := append(args, "-route.topic.replacement", o.topic+".new", "-topic.creation.enable")
	check(t, exitConfig, "--operation Describe --operation Write --operation Create --topic "+o.topic+".new", nil, creating...)
	c.allow(t, user, o.topic+".new", kmsg.ACLOperationWrite)
	check(t, exitConfig, "--operation Create --topic "+o.topic+".new", nil, creating...)
	c.allow(t, user, o.topic+".new", kmsg.ACLOperationCreate)
	check(t, 0, "", nil, creating...)
	admin := kadm.NewClient(kafkatest.NewClient(t, c.Cluster))
	if topics, err := admin.ListTopics(wait.Context(t, within), o.topic+".new"); err != nil || topics.Has(o.topic+".new") {
		t.Errorf("the check has made the topic (%v)", err)
	}
}

// sessionsThatEnd relays over several lifetimes of a token: the broker ends a session whose token has expired, unless
// the client has brought a new one (KIP-368).
func sessionsThatEnd(t *testing.T, c *cluster) {
	o := newOutbox(t, c)
	c.allow(t, clientID, o.topic, kmsg.ACLOperationWrite)
	r := stream(t, nil, o.args(c.secured(t)["OAUTHBEARER"])...)
	before, events := c.issuer.given.Load(), 0
	wait.Until(t, within, "some more tokens were asked for", func(context.Context) error {
		o.insert(t)
		events++
		if n := c.issuer.given.Load() - before; n < 2 {
			return fmt.Errorf("%d were", n)
		}
		return nil
	})
	o.arrived(t, c, events)
	r.Stop(t)
}

// passwordRotated changes the password at the broker and then in the file. The broker restarts in between, so that the
// relay has to log in again.
func passwordRotated(t *testing.T, c *cluster) {
	o := newOutbox(t, c)
	c.allow(t, saslUser, o.topic, kmsg.ACLOperationWrite)
	secret := file(t, "rotating", []byte(saslPassword))
	r := stream(t, nil, o.args(c.secured(t)["SCRAM-SHA-512"], []string{"-sasl.password.file", secret, "-retry.backoff.max.ms", "500"})...)
	o.insert(t)
	o.arrived(t, c, 1)
	admin := kadm.NewClient(kafkatest.NewClient(t, c.Cluster))
	rotated := saslPassword + "2"
	results, err := admin.AlterUserSCRAMs(wait.Context(t, within), nil, []kadm.UpsertSCRAM{{User: saslUser, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: rotated}})
	if err := errors.Join(err, results.Error()); err != nil {
		t.Fatal(err)
	}
	mark := r.Mark()
	if err := errors.Join(c.Stop(wait.Context(t, within), 0), c.StartBroker(wait.Context(t, 3*within), 0)); err != nil {
		t.Fatal(err)
	}
	o.insert(t)
	if _, err := r.WaitLog(wait.Context(t, within), mark, procs.Contains("SASL_AUTHENTICATION_FAILED")); err != nil {
		t.Fatal(err)
	}
	write(t, secret, []byte(rotated))
	o.arrived(t, c, 2)
	r.Stop(t)
}
