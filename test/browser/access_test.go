package browser_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/outbox-relay/outbox-relay/test/browser"
	"github.com/outbox-relay/outbox-relay/test/harness/certs"
	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/freeport"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writeWebConfig returns the path of a web.config.file with TLS and the login ops:s3cret, and the CA of its certificate.
func writeWebConfig(t *testing.T) (string, *certs.Authority) {
	t.Helper()
	authority, err := certs.NewAuthority("page")
	must(t, err)
	issued, err := authority.Issue(certs.Subject{Name: "relay", IPs: []net.IP{net.IPv4(127, 0, 0, 1)}})
	must(t, err)
	hash, err := bcrypt.GenerateFromPassword([]byte("s3cret"), bcrypt.MinCost)
	must(t, err)
	dir := t.TempDir()
	config := fmt.Appendf(nil, "tls_server_config:\n  cert_file: cert.pem\n  key_file: key.pem\nbasic_auth_users:\n  ops: %s\n", hash)
	for name, content := range map[string][]byte{"cert.pem": issued.Certificate, "key.pem": issued.Key, "web.yml": config} {
		must(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	return filepath.Join(dir, "web.yml"), authority
}

// After a restart the page also requests itself, so that must work behind all three too.
func TestRestartBehindTLSAPasswordAndAPathPrefix(t *testing.T) {
	direct, proxied := browser.Open(t), browser.Open(t)
	d := deployment.Recommended(t, deployment.Config{FakeKafka: true})
	config, authority := writeWebConfig(t)
	ports, err := freeport.Pick(1)
	must(t, err)
	address := fmt.Sprintf("127.0.0.1:%d", ports[0])
	relay := d.Relay("-web.listen-address", address, "-web.config.file", config)
	relay.AwaitSlot(t)

	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: address})
	proxy.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: authority.Pool()}, DisableKeepAlives: true}
	ingress := httptest.NewServer(http.StripPrefix("/shop/relay", proxy))
	defer ingress.Close()

	direct.TrustAnyCertificate(t)
	direct.Go(t, "https://ops:s3cret@"+address)
	proxied.Go(t, "http://ops:s3cret@"+ingress.Listener.Addr().String()+"/shop/relay/")
	awaitBoth := func(title string) {
		awaitState(t, direct, title)
		awaitState(t, proxied, title)
	}
	awaitBoth("Streaming.")
	relay.Kill(t)
	awaitBoth("The relay is not responding.")
	d.Relay("-web.listen-address", address, "-web.config.file", config, "-ready.max-age=52s")
	awaitBoth("Streaming.")
	for _, tab := range []*browser.Tab{direct, proxied} {
		tab.Await(t, `document.querySelector("#options").textContent.includes("ready.max-age52s")`)
	}
}

func TestPrunersPageOnAPhoneAndInDarkMode(t *testing.T) {
	tab := browser.Open(t)
	pruner := &proctest.Relay{Proc: deployment.Recommended(t, deployment.Config{FakeKafka: true}).Pruner()}
	address, _ := procs.LineField(pruner.Await(t, 0, "outbox-pruner started").Text, "listen")
	tab.Go(t, "http://"+address)
	awaitState(t, tab, "outbox-pruner")
	const background = `getComputedStyle(document.body).backgroundColor`
	light := browser.Eval[string](t, tab, background)
	tab.Set(t, browser.Dark)
	audit(t, tab, "dark")
	screenshot(t, tab, "pruner dark")
	if browser.Eval[string](t, tab, background) == light {
		t.Error("the page has no dark colors")
	}
}
