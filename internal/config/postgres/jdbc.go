package postgres

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
)

// libpqNames maps the JDBC driver's properties to libpq's parameters.
var libpqNames = map[string]string{
	"PGHOST":           "host",
	"PGPORT":           "port",
	"PGDBNAME":         "dbname",
	"user":             "user",
	"password":         "password",
	"options":          "options",
	"service":          "service",
	"sslmode":          "sslmode",
	"sslcert":          "sslcert",
	"sslkey":           "sslkey",
	"sslrootcert":      "sslrootcert",
	"sslpassword":      "sslpassword",
	"sslNegotiation":   "sslnegotiation",
	"channelBinding":   "channel_binding",
	"requireAuth":      "require_auth",
	"connectTimeout":   "connect_timeout",
	"ApplicationName":  "application_name",
	"currentSchema":    "search_path",
	"targetServerType": "target_session_attrs",
}

// sessionAttributes maps the values of targetServerType.
var sessionAttributes = map[string]string{
	"any":             "any",
	"primary":         "primary",
	"master":          "primary",
	"preferPrimary":   "any",
	"secondary":       "standby",
	"slave":           "standby",
	"preferSecondary": "prefer-standby",
	"preferSlave":     "prefer-standby",
}

// driverTuning are the properties that affect only the Java driver itself.
var driverTuning = strings.Fields(`adaptiveFetch adaptiveFetchMaximum adaptiveFetchMinimum allowEncodingChanges
	assumeMinServerVersion autosave binaryTransfer binaryTransferDisable binaryTransferEnable cancelSignalTimeout
	cleanupSavepoints databaseMetadataCacheFields databaseMetadataCacheFieldsMiB defaultRowFetchSize
	disableColumnSanitiser escapeSyntaxCallMode groupStartupParameters hideUnprivilegedObjects hostRecheckSeconds
	loadBalanceHosts localSocketAddress logServerErrorDetail logUnclosedConnections loggerFile loggerLevel loginTimeout
	maxResultBuffer maxSendBufferSize preferQueryMode prepareThreshold preparedStatementCacheQueries
	preparedStatementCacheSizeMiB protocolVersion queryTimeout quoteReturningIdentifiers reWriteBatchedInserts readOnly
	readOnlyMode receiveBufferSize replication sendBufferSize socketTimeout sslResponseTimeout stringtype tcpKeepAlive
	tcpNoDelay unknownLength xmlFactoryFactory classLoaderStrategy connectExecutor connectExecutorArg
	convertBooleanToNumeric flushCacheOnDdl pemKeyAlgorithm reWriteBatchedInsertsSize scramMaxIterations`)

// unsupportedProperties configure authentication or TLS in ways that need Java.
var unsupportedProperties = strings.Fields(`authenticationPluginClassName gssEncMode gssResponseTimeout gssUseDefaultCreds
	gsslib jaasApplicationName jaasLogin kerberosServerName socketFactory socketFactoryArg sslfactory sslfactoryarg
	sslhostnameverifier sslpasswordcallback sspiServiceClass useSpnego`)

// HarmlessSSLFactories are the values of sslfactory that sslmode and sslrootcert fully replace.
var HarmlessSSLFactories = []string{"org.postgresql.ssl.LibPQFactory", "org.postgresql.ssl.NonValidatingFactory"}

// JDBCProperty classifies a property of the JDBC driver. tuning means that it has no effect
// on which server is reached, or how.
func JDBCProperty(name string) (known, tuning bool) {
	tuning = slices.Contains(driverTuning, name)
	return tuning || name == "ssl" || libpqNames[name] != "" || slices.Contains(unsupportedProperties, name), tuning
}

// LibpqName returns libpq's parameter for a property of the JDBC driver, or "" if it has none.
func LibpqName(property string) string { return libpqNames[property] }

// fromJDBC converts jdbc:postgresql://host/database?properties and jdbc:postgresql:database.
func fromJDBC(text string) (string, error) {
	rest, found := strings.CutPrefix(text, "jdbc:postgresql:")
	if !found {
		return "", errors.New("unsupported JDBC URL; it must start with jdbc:postgresql://")
	}
	address, query, _ := strings.Cut(rest, "?")
	if !strings.HasPrefix(address, "//") {
		address = "//localhost/" + strings.TrimPrefix(address, "/")
	}
	properties := map[string]string{}
	for i, pair := range strings.FieldsFunc(query, func(r rune) bool { return r == '&' }) {
		name, value, _ := strings.Cut(pair, "=")
		value, err := url.QueryUnescape(value)
		if err != nil {
			return "", errSyntax
		}
		if known, _ := JDBCProperty(name); !known {
			return "", unknownProperty(name, i)
		}
		properties[name] = value
	}
	parameters, err := toLibpq(properties)
	return string(connString("postgresql:" + address).with(parameters)), err
}

// unknownProperty does not quote the name, which may be the rest of a password with an &.
func unknownProperty(name string, index int) error {
	advice := "remove it, or write an & in a password as %26"
	if nearest := options.Nearest(name, append(slices.Sorted(maps.Keys(libpqNames)), "ssl")); nearest != "" {
		advice = "did you mean " + nearest + "?"
	}
	return fmt.Errorf("parameter %d of the JDBC URL is unknown; %s", index+1, advice)
}

func toLibpq(properties map[string]string) (map[string]string, error) {
	if err := CheckJDBCSSL(properties["ssl"]); err != nil {
		return nil, err
	}
	parameters := map[string]string{}
	for name, value := range properties {
		switch {
		case name == "targetServerType" && sessionAttributes[value] != "":
			parameters[libpqNames[name]] = sessionAttributes[value]
		case libpqNames[name] != "":
			parameters[libpqNames[name]] = value
		case name == "sslfactory" && slices.Contains(HarmlessSSLFactories, value), name == "gssEncMode" && value != "require":
		case slices.Contains(unsupportedProperties, name):
			return nil, fmt.Errorf("the JDBC parameter %s is not supported; remove it, and configure TLS with sslmode and sslrootcert", name)
		}
	}
	if mode := JDBCSSLMode(properties); mode != "" {
		parameters["sslmode"] = mode
	}
	return parameters, nil
}
