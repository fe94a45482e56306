package settings

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prunerconfig"
)

func writeSharedFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "outbox.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// summarizePruner shows the values that the tests set.
func summarizePruner(t *testing.T, s *prunerconfig.Settings) string {
	t.Helper()
	conn, err := s.Database.Connect()
	if err != nil {
		t.Fatal(err)
	}
	p := s.Prune
	return fmt.Sprintf("%s %q %v %v %s %s", s.Database.Name(), conn.Password, p.Tables, p.Slots, p.Progress.Table, p.Retention)
}

func TestBothProgramsReadASharedFileAlike(t *testing.T) {
	t.Parallel()
	const url, brokers = "database.url=postgres://relay@db/shop\n", "bootstrap.servers=kafka:9092\n"
	for _, lines := range []string{
		url + brokers + `table.include.list="shop.events"`,
		url + brokers + `table.include.list='shop.events' # quoted`,
		url + brokers + ` --table.include.list = "shop.events" # "quoted"`,
		url + `table.include.list="shop.events"` + "\n" + "OUTBOX_RELAY_BOOTSTRAP_SERVERS=kafka:9092",
		url + brokers + `export OUTBOX_RELAY_TABLE_INCLUDE_LIST="shop.events"` + "\nOUTBOX_RELAY_SLOT_NAME=orders\nOUTBOX_RELAY_MODE=",
		url + brokers + "table.include.list=shop.events\nslot.name=\"orders\"\npublication.name=a, b\nprogress.table=\"a.b\"\nretention=\"3d\" # days",
		url + brokers + "table.include.list=shop.events\npruner.database.user='cleaner'\npruner.database.password=a #b",
		brokers + "table.include.list=shop.events\nOUTBOX_RELAY_DATABASE_URL=postgres://relay@db/shop\n" +
			"OUTBOX_PRUNER_DATABASE_URL=postgres://cleaner:own@pooler/shop\nOUTBOX_PRUNER_RETENTION=1h\ndatabase.port=6000",
	} {
		args := []string{"-config", writeSharedFile(t, lines)}
		relaySet, relay := Declare("")
		prunerSet, pruner := prunerconfig.Declare("")
		if relayErr, prunerErr := relaySet.Parse(args, nil), prunerSet.Parse(args, nil); relayErr != nil || prunerErr != nil {
			t.Errorf("%q: the relay says %v, and the pruner %v", lines, relayErr, prunerErr)
			continue
		}
		source, tables := relay.Relay.Replication, pruner.Prune.Tables
		if len(tables) != 1 || tables[0].String() != "shop.events" || !source.Tables.Match("shop", "events") {
			t.Errorf("%q: the relay reads %s, and the pruner %v", lines, source.Tables, tables)
		}
		if diff := cmp.Diff([]prune.Slot{{Name: source.Slot, Publication: source.Publication}}, pruner.Prune.Slots); diff != "" {
			t.Errorf("%q: (-relay +pruner):\n%s", lines, diff)
		}
		predicted, err := relay.Pruner()
		if err != nil {
			t.Fatal(err)
		}
		if got, want := summarizePruner(t, predicted), summarizePruner(t, pruner); got != want {
			t.Errorf("%q: the relay expects the pruner to have %s, but it has %s", lines, got, want)
		}
	}
}

func TestLibraryOptionsAreASharedFile(t *testing.T) {
	t.Parallel()
	file := writeSharedFile(t, "pruner.database.user=cleaner\nretention=1h\npause=1s\n")
	pruner, err := ForPruner("", map[string]string{
		"config": file, "database.url": "postgres://relay@db/shop", "database.password": "the relay's", "bootstrap.servers": "kafka:9092",
		"retention": "2h", "pruner.interval": "5s", "batch.size": "1048576", "table.field.event.timestamp": "at", "inbox.table": "inbox",
	})
	if err != nil {
		t.Fatal(err)
	}
	p := pruner.Prune
	if p.Retention != 2*time.Hour || p.Interval != 5*time.Second || p.Pause != time.Second {
		t.Errorf("retention %s, interval %s, pause %s", p.Retention, p.Interval, p.Pause)
	}
	if p.BatchSize != 0 || p.AgeBy != prune.ByObserved || len(p.Tables) != 1 {
		t.Errorf("batch size %d, age by %s, tables %v", p.BatchSize, p.AgeBy, p.Tables)
	}
	if pruner.Database.Role() != "cleaner" || pruner.Database.Password != nil {
		t.Errorf("connects as %s, or with the relay's password", pruner.Database.Role())
	}

	consumer, err := ForPruner("", map[string]string{"database.url": "postgres://billing@db/billing", "inbox.table": "inbox"})
	if err != nil || consumer.Prune.HasOutbox() {
		t.Errorf("a consumer's pruner has the outboxes %v: %v", consumer.Prune.Tables, err)
	}
}
