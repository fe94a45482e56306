package debezium_test

import (
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/config/debezium"
)

func TestLinesOfAPastedKeyAreNotListedAsUnknownOptions(t *testing.T) {
	t.Parallel()
	const key = "-----BEGIN PRIVATE KEY-----\nMIGHhunter2AgEA+MBM/GByq\nhunter2==\n-----END PRIVATE KEY-----\n"
	for _, separator := range []string{"=", "=\n"} {
		result := debezium.Import(files("connector.class=PostgresConnector\ndatabase.sslkey" + separator + key +
			"transforms=outbox\ntransforms.outbox.type=io.debezium.transforms.outbox.EventRouter\nslot.name=shop\n"))
		if text := describe(result); strings.Contains(text, "hunter2") || value(result, "slot.name") != "shop" {
			t.Errorf("want the later options, and no line of the key:\n%s", text)
		}
	}
}
