package postgres

import (
	"maps"
	"slices"
	"strings"
)

// driverParameters configure an application's driver, pool or migration tool. None of them is a
// setting of PostgreSQL, and none decides which server is reached or how it is verified.
var driverParameters = slices.Concat(
	strings.Fields(`binary_parameters disable_prepared_binary_result`), // lib/pq
	strings.Fields(`fallback_application_name keepalives keepalives_count keepalives_idle keepalives_interval
		load_balance_hosts sslcompression`), // libpq
	strings.Fields(`connection_limit max_connection_lifetime max_idle_connection_lifetime pgbouncer schema
		socket_timeout statement_cache_size`), // Prisma
	strings.Fields(`advisory_locks checkout_timeout encoding idle_timeout min_messages pool prepared_statements
		reaping_frequency reconnect schema_search_path statement_limit timeout`), // Rails, Ecto
	strings.Fields(`connectionTimeoutMillis idleTimeoutMillis max max_lifetime prepare query_timeout uselibpqcompat`), // Node.js
	strings.Fields(`command_timeout conn_max_age max_overflow prepared_statement_cache_size`),                         // Python
	strings.Fields(`charset serverVersion`),                        // Doctrine
	strings.Fields(`statement-cache-capacity`),                     // SQLx
	strings.Fields(`ApplicationName connectTimeout currentSchema`), // JDBC, besides driverTuning
	strings.Fields(`supa`),                                         // Supabase
)

// driverPrefixes are those of pgxpool, Prisma and Ecto, and of golang-migrate.
var driverPrefixes = []string{"pool_", "x-"}

func isDriverParameter(name string) bool {
	return slices.Contains(driverParameters, name) || slices.Contains(driverTuning, name) ||
		slices.ContainsFunc(driverPrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// driverTLS maps other drivers' TLS parameters to sslmode. An empty mode asks for nothing.
var driverTLS = map[string]string{
	"ssl=true":                       "require",
	"ssl=1":                          "require",
	"ssl=require":                    "require",
	"ssl=verify-ca":                  "verify-ca",
	"ssl=verify-full":                "verify-full",
	"ssl=prefer":                     "",
	"ssl=0":                          "disable",
	"ssl=false":                      "disable",
	"ssl=disable":                    "disable",
	"sslaccept=strict":               "verify-full",
	"sslaccept=accept_invalid_certs": "",
	"gssencmode=disable":             "",
	"gssencmode=prefer":              "",
}

// withDriverTLS sets sslmode to the strictest mode that it and those parameters ask for. Because sslaccept only
// says how to verify a TLS connection, it does not override disable.
func (c connString) withDriverTLS() connString {
	parameters := c.parameters()
	mode := StricterSSLMode(parameters["sslmode"], driverTLS["ssl="+parameters["ssl"]])
	if parameters["sslmode"] != "disable" {
		mode = StricterSSLMode(mode, driverTLS["sslaccept="+parameters["sslaccept"]])
	}
	if mode == "" || parameters["ssl"]+parameters["sslaccept"] == "" {
		return c
	}
	return c.with(map[string]string{"sslmode": mode}) // also if it is unchanged, because pgx lets a later ssl=true replace it
}

// dropDriverParameters keeps pgx from sending them to the server, which would reject the connection.
func dropDriverParameters(runtime map[string]string) {
	maps.DeleteFunc(runtime, func(name, value string) bool {
		_, isTLS := driverTLS[name+"="+value]
		return isTLS || isDriverParameter(name)
	})
}
