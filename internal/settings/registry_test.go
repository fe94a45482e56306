package settings

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestRegistryInheritsKafkasOAuthClient(t *testing.T) {
	t.Parallel()
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token": "%s-%s-%s"}`, id, secret, r.FormValue("scope"))
	}))
	t.Cleanup(provider.Close)
	worker := fmt.Sprintf(`group.id=connect
producer.security.protocol=SASL_SSL
producer.sasl.mechanism=OAUTHBEARER
producer.sasl.oauthbearer.token.endpoint.url=%s
producer.sasl.jaas.config=OAuthBearerLoginModule required clientId="id" clientSecret="secret" scope="kafka" \
  extension_logicalCluster="lkc-1" extension_identityPoolId="pool-1";
`, provider.URL)
	s := parsed(t, "-config", writeConfig(t, connectorJSON), "-config", writeConfig(t, worker), "-value.converter=avro",
		"-value.converter.schema.registry.url=http://registry", "-value.converter.bearer.auth.credentials.source=SASL_OAUTHBEARER_INHERIT",
		"-value.converter.bearer.auth.scope=registry", "-value.converter.proxy.host=squid", "-value.converter.proxy.port=3128")
	if got := s.Kafka.Security.OAuth.Extensions; !maps.Equal(got, map[string]string{"logicalCluster": "lkc-1", "identityPoolId": "pool-1"}) {
		t.Errorf("Kafka's extensions are %v", got)
	}

	config, err := s.converters[1].registry.complete(&s.Kafka.Security, false)
	if err != nil {
		t.Fatal(err)
	}
	request := httptest.NewRequest(http.MethodGet, "http://registry/subjects", nil)
	if err := config.Prepare(request); err != nil {
		t.Fatal(err)
	}
	if token, pool := request.Header.Get("Authorization"), request.Header.Get("Confluent-Identity-Pool-Id"); token != "Bearer id-secret-registry" || pool != "pool-1" {
		t.Errorf("token %q, identity pool %q", token, pool)
	}
	if proxy, err := config.Proxy(request); err != nil || proxy.String() != "http://squid:3128" {
		t.Errorf("proxy %v, %v", proxy, err)
	}
}
