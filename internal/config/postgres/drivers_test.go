package postgres_test

import (
	"maps"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/config/postgres"
)

func TestOtherDriversParametersDoNotReachTheServer(t *testing.T) {
	t.Parallel()
	const url = "postgres://app@db/shop?search_path=shop&"
	for text, wantTLS := range map[string]string{
		url + "pool_max_conns=10&pool_max_conn_lifetime=1h":                "unverified",
		url + "schema=public&connection_limit=5&pgbouncer=true":            "unverified",
		url + "x-migrations-table=versions&sslmode=disable":                "plain",
		url + "prepareThreshold=0&keepalives=1&gssencmode=disable":         "unverified",
		url + "sslmode=require&sslaccept=strict":                           "verified",
		url + "ssl=verify-full":                                            "verified",
		url + "ssl=false":                                                  "plain",
		url + "ssl=false&sslmode=verify-full":                              "verified",
		"host=db search_path=shop pool_max_conns=10 binary_parameters=yes": "unverified",
	} {
		c, err := (&postgres.Database{URL: text}).Connect()
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		mode := "plain"
		if c.TLSConfig != nil {
			mode = map[bool]string{true: "unverified", false: "verified"}[c.TLSConfig.InsecureSkipVerify]
		}
		if mode != wantTLS || !maps.Equal(c.RuntimeParams, map[string]string{"search_path": "shop"}) {
			t.Errorf("%s: the connection is %s with %v, want %s with only the search_path", text, mode, c.RuntimeParams, wantTLS)
		}
	}
}
