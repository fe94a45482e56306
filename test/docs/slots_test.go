package docs_test

import (
	"regexp"
	"strings"
	"testing"
)

var (
	slotByLiteral = regexp.MustCompile(`pg_(drop_replication_slot|replication_slot_advance|copy_logical_replication_slot)\(:?'`)
	slotByName    = regexp.MustCompile(`slot_name (=|~|IN|LIKE) `)
	sameDatabase  = regexp.MustCompile(`\w\.database = \w+\.database`)
	inlineCode    = regexp.MustCompile("`[^`]+`")
)

// reachesOtherDatabases reports whether some code selects a slot by its name alone.
func reachesOtherDatabases(code string) bool {
	for statement := range strings.SplitSeq(code, ";") {
		named := len(slotByName.FindAllString(statement, -1))
		confined := strings.Count(statement, "database = current_database()")
		if confined > 0 {
			confined += len(sameDatabase.FindAllString(statement, -1))
		}
		if slotByLiteral.MatchString(statement) || named > confined {
			return true
		}
	}
	return false
}

// Slots belong to the server. A command with the default name, pasted for a second database, must not watch or drop the first one's slot.
func TestStatementsSelectOnlySlotsOfTheirDatabase(t *testing.T) {
	t.Parallel()
	for _, d := range documents(t) {
		pieces := inlineCode.FindAllString(d.prose, -1)
		for _, b := range d.blocks {
			if b.language != "text" { // a program prints the name of its own slot
				pieces = append(pieces, b.text)
			}
		}
		for _, code := range pieces {
			if reachesOtherDatabases(code) {
				t.Errorf("%s: select the slot from pg_replication_slots with database = current_database():\n%s", d.path, code)
			}
		}
	}
}

func TestSlotOfAnotherDatabaseIsNoticed(t *testing.T) {
	t.Parallel()
	for _, code := range []string{
		`SELECT pg_drop_replication_slot('a')`,
		`SELECT active FROM pg_replication_slots WHERE slot_name = 'a'`,
		`SELECT FROM pg_replication_slots a, pg_replication_slots b WHERE a.slot_name = 'a' AND b.slot_name = 'b' AND a.database = current_database()`,
	} {
		if !reachesOtherDatabases(code) {
			t.Errorf("not noticed: %s", code)
		}
	}
}
