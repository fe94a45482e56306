package setup_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// No option says what type a placed column has, and the type decides how its value appears in a record.
func TestSetupNamesTheTypesThatItGuesses(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, newest(t), "", "value.converter=json", "value.converter.schemas.enable=false",
		"table.fields.additional.placement=tenant:envelope,sequence:header,type:header,part:partition")
	const guessed = "tenant as text, sequence as bigint"
	if migration := d.mustShell(d.command + " -print-ddl=migration"); !strings.Contains(migration, guessed) {
		t.Errorf("the migration does not name the guessed types:\n%s", migration)
	}
	out := d.setUp("", 0, "part as integer, "+guessed+".")
	advice := regexp.MustCompile(`ALTER TABLE .* USING <column>::<type>`).FindString(out)
	if advice == "" {
		t.Fatalf("the output does not say how to change a type:\n%s", out)
	}
	d.asAdmin(strings.NewReplacer("<column>", "tenant", "<type>", "bigint").Replace(advice))
	d.exec(`INSERT INTO outbox (aggregatetype, aggregateid, type, payload, tenant) VALUES ('order', '1', 'Placed', '1', 7)`)
	d.start(d.command)
	if record := kafkatest.Read(t, []string{d.brokers}, kafkatest.Count(1), topic)[0]; !strings.Contains(string(record.Value), `"tenant":7`) {
		t.Errorf("got the record %s, want a number as its tenant", record.Value)
	}
}
