package docs_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/outboxtest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

const tablePage = "docs/outbox-table.md"

// TestOutboxTableIsThatOfSetup compares the columns of the page's table with those that the setup creates.
func TestOutboxTableIsThatOfSetup(t *testing.T) {
	t.Parallel()
	const describe = `SELECT string_agg(concat_ws(' ', column_name, data_type, character_maximum_length, is_nullable, column_default,
		identity_generation), E'\n' ORDER BY ordinal_position) FROM information_schema.columns WHERE table_name = 'outbox'`
	columns := func(ddl string) (description string) {
		db := pgtest.NewDB(t)
		db.Exec(t, ddl)
		if err := db.Connect(t).QueryRow(t.Context(), describe).Scan(&description); err != nil {
			t.Fatal(err)
		}
		return description
	}
	documented, created := columns(read(t, tablePage).in("sql")[0].text), columns(outboxtest.MigrationSQL(t, nil))
	if documented != created {
		t.Errorf("the page shows\n%s\nbut the setup creates\n%s", documented, created)
	}
}

// TestOutboxTableRecords routes the page's row with the options of each example, and compares the record that follows them.
func TestOutboxTableRecords(t *testing.T) {
	t.Parallel()
	page := read(t, tablePage)
	db := pgtest.NewDB(t)
	db.Exec(t, page.in("sql")[0].text+page.in("sql")[1].text)
	conn := db.Connect(t)
	var options map[string]string
	examples := 0
	for _, b := range page.blocks {
		switch b.language {
		case "properties":
			options = map[string]string{}
			for line := range strings.Lines(b.text) {
				name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
				options[name] = value
			}
		case "text":
			examples++
			if got := formatRecords(outboxtest.Records(t, conn, options)); got != b.text {
				t.Errorf("line %d shows\n%sbut the record is\n%s", b.line, b.text, got)
			}
		}
	}
	if examples < 4 {
		t.Errorf("only %d examples found", examples)
	}
}

func formatRecords(records []outboxtest.Record) string {
	var lines []string
	for _, record := range records {
		lines = append(lines, "topic   "+record.Topic, "key     "+string(record.Key))
		for _, header := range record.Headers {
			lines = append(lines, fmt.Sprintf("header  %s=%s", header.Key, header.Value))
		}
		lines = append(lines, "value   "+string(record.Value))
	}
	return strings.Join(lines, "\n") + "\n"
}
