package security_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/test/harness/certs"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// guardedRegistry requires a client certificate, a bearer token and Confluent Cloud's headers.
type guardedRegistry struct {
	mu      sync.Mutex
	client  string          // the accepted certificate's name
	revoked map[string]bool // tokens
	last    string          // the token of the last accepted request
}

func (g *guardedRegistry) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g.mu.Lock()
	defer g.mu.Unlock()
	w.Header().Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	token, bearer := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	headers := r.Header.Get("target-sr-cluster") + " " + r.Header.Get("Confluent-Identity-Pool-Id") + " " + r.Header.Get("X-Tenant")
	switch {
	case !bearer || token == "" || g.revoked[token] || headers != "lsrc-1 pool-1 a,b" || r.TLS.PeerCertificates[0].Subject.CommonName != g.client:
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprint(w, `{"error_code": 401, "message": "Unauthorized"}`)
	case !strings.HasPrefix(r.URL.Path, "/contexts/.shop/subjects"):
		http.NotFound(w, r)
	case r.Method == http.MethodGet:
		fmt.Fprint(w, `[]`)
	default:
		g.last = token
		fmt.Fprint(w, `{"id": 1}`)
	}
}

// rotate stops accepting the current certificate and token.
func (g *guardedRegistry) rotate(client string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.client, g.revoked = client, map[string]bool{g.last: true}
}

func (g *guardedRegistry) start(t *testing.T, ca *certs.Authority) *httptest.Server {
	t.Helper()
	server := httptest.NewUnstartedServer(g)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.TLS = &tls.Config{
		Certificates: []tls.Certificate{keyPair(t, issue(t, ca, certs.Subject{Name: "registry", IPs: loopback}))},
		ClientCAs:    ca.Pool(),
		ClientAuth:   tls.RequireAndVerifyClientCert,
	}
	server.StartTLS()
	t.Cleanup(server.Close)
	return server
}

func awaitRecord(t *testing.T, broker *kfake.Cluster, topic string) {
	t.Helper()
	wait.Until(t, within, "a record is in "+topic, func(context.Context) error {
		if got := broker.PartitionInfo(topic, 0).HighWatermark; got != 1 {
			return fmt.Errorf("%d records are", got)
		}
		return nil
	})
}

func TestRegistryCredentialsAreUsedAndRotated(t *testing.T) {
	t.Parallel()
	ca := newAuthorities(t).own
	for _, form := range []string{"flags", "connector"} {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			db, provider, registry := pgtest.NewDB(t), newIssuer(t, time.Hour), &guardedRegistry{client: "first"}
			db.Exec(t, schema.DDL)
			bootstrap, broker := kafkatest.NewFake(t, 1, []string{"outbox.event.A", "outbox.event.B"})
			store := file(t, "client.p12", pkcs12Store(t, issue(t, ca, certs.Subject{Name: "first"})))
			options := []string{
				"=io.confluent.connect.avro.AvroConverter",
				".schema.registry.url=" + registry.start(t, ca).URL + "/contexts/.shop",
				".schema.registry.ssl.truststore.location=" + file(t, "trust.jks", jksTrustStore(t, ca)),
				".schema.registry.ssl.truststore.password=" + storePassword,
				".schema.registry.ssl.keystore.location=" + store,
				".schema.registry.ssl.keystore.password=" + storePassword,
				".bearer.auth.credentials.source=OAUTHBEARER",
				".bearer.auth.issuer.endpoint.url=" + provider.URL + "/token",
				".bearer.auth.client.id=" + clientID,
				".bearer.auth.client.secret=" + clientSecret,
				".bearer.auth.logical.cluster=lsrc-1",
				".bearer.auth.identity.pool.id=pool-1",
			}
			args := []string{"-database.url", db.DSN, "-slot.name", db.Name, "-bootstrap.servers", bootstrap}
			proctest.SetUp(t, args...)
			if form == "flags" {
				for _, option := range append(options, ".request.headers=X-Tenant=a%2Cb") {
					args = append(args, "-value.converter"+option)
				}
			} else {
				lines := "value.converter" + strings.Join(append(options, ".request.header.X-Tenant=a,b"), "\nvalue.converter")
				args = append(args, "-config.strict", "-config", connectorFile(t, lines))
			}

			r := stream(t, nil, args...)
			const insert = "INSERT INTO outbox VALUES (gen_random_uuid(), $1, '1', 'Created', '{}')"
			db.Exec(t, insert, "A")
			awaitRecord(t, broker, "outbox.event.A")
			if n := provider.given.Load(); n != 1 {
				t.Errorf("%d tokens were requested, want one that is reused", n)
			}

			registry.rotate("second")
			write(t, store, pkcs12Store(t, issue(t, ca, certs.Subject{Name: "second"})))
			db.Exec(t, insert, "B")
			awaitRecord(t, broker, "outbox.event.B")
			r.Stop(t)
			hides(t, "the log", r.Stderr(), storePassword, clientSecret)
		})
	}
}
