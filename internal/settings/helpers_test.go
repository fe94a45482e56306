package settings

import "testing"

// parsed is the settings of a command line, or ends the test.
func parsed(t *testing.T, args ...string) *Settings {
	t.Helper()
	set, s := Declare("test")
	if err := set.Parse(append([]string{"-bootstrap.servers", "kafka:9092"}, args...), nil); err != nil {
		t.Fatal(err)
	}
	return s
}

const connectorJSON = `{"name": "outbox", "config": {
	"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput", "topic.prefix": "shop",
	"database.hostname": "db", "database.user": "u", "database.password": "geheim", "database.dbname": "shop",
	"slot.name": "theirs", "publication.name": "p", "publication.autocreate.mode": "filtered", "table.include.list": "public.outbox", "snapshot.mode": "never",
	"key.converter": "org.apache.kafka.connect.storage.StringConverter", "value.converter": "org.apache.kafka.connect.storage.StringConverter",
	"transforms": "outbox", "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter"}}`
