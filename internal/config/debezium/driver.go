package debezium

import (
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/config/postgres"
)

// readDriverProperty handles the database.* and driver.* keys that Debezium passes on to the
// JDBC driver. It reports false for any other key.
func (im *importer) readDriverProperty(s setting) bool {
	family, name, _ := strings.Cut(s.key, ".")
	known, tuning := postgres.JDBCProperty(name)
	if !known || family != "database" && family != "driver" {
		return false
	}
	switch twin := im.find("database."+name, Connector); {
	case twin != nil && !im.connector.has(twin.Name):
		im.apply(twin, s)
	case twin != nil:
		im.notice(s.src, "not imported, because %s is set too", twin.Name)
	case name == "ssl" && !im.connector.has("database.sslmode") && !im.given("database.sslmode") && strings.EqualFold(javaTrim(s.value), "true"):
		im.warn(s.src, "this JDBC driver property is not imported, so TLS is not enforced; set %s=verify-full",
			repair.Option("database.sslmode"))
	case name != "ssl" && !tuning:
		im.warn(s.src, "this JDBC driver property is not imported; if you need it, pass the connection as a JDBC URL in %s",
			repair.Option("database.url"))
	}
	return true
}

const iamConnectionFactory = "io.debezium.connector.postgresql.connection.PostgresAwsIamConnectionFactory"

// readConnectionFactory imports the one connection factory that Debezium ships.
func (im *importer) readConnectionFactory(o *Option, s setting) {
	class, ok := im.logic(s)
	switch class = strings.TrimSpace(class); {
	case !ok || class == "":
	case class == iamConnectionFactory:
		im.setFlag(o.flag(), postgres.AuthAWSIAM, s.src)
	default:
		im.refuse(s.src, []string{o.flag()}, "Java classes are not supported, except for %s; set %s to choose how the relay logs in",
			iamConnectionFactory, repair.Option("database.auth"))
	}
}
