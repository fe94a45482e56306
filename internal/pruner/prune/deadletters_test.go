package prune_test

import (
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/pruner/prune"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// keyedDDL has an expired partition for the positions up to 2, one for 3 and 4, and one for the rest; see writeKeys.
const keyedDDL = `CREATE TABLE outbox (id bigint, position bigserial, key text, created_at date NOT NULL, payload text) PARTITION BY RANGE (created_at);
	CREATE INDEX ON outbox (position);
	CREATE TABLE outbox_1 PARTITION OF outbox FOR VALUES FROM ('2020-01-01') TO ('2020-01-02');
	CREATE TABLE outbox_2 PARTITION OF outbox FOR VALUES FROM ('2020-01-02') TO ('2020-01-03');
	CREATE TABLE outbox_3 PARTITION OF outbox FOR VALUES FROM ('2020-01-03') TO ('2020-01-04')`

// keyedRig has a listed relay in a mode. In replication mode, only its slot proves delivery.
func keyedRig(t *testing.T, mode string) *rig {
	t.Helper()
	r := rigOn(t, pgtest.NewDB(t), keyedDDL)
	r.exec(progressDDL)
	r.exec(`INSERT INTO outbox_relay (name, outbox, mode, done, start_position) VALUES ($1, 'outbox', $2, 0, 0)`, r.slot, mode)
	r.createSlot(r.slot)
	r.mustPass()
	return r
}

// writeKeys writes a row for each word, with its position as its id, and lets the listed relay deliver them. The word - is a null key.
func (r *rig) writeKeys(keys string) {
	r.t.Helper()
	r.exec(`INSERT INTO outbox (id, key, created_at) SELECT n, nullif(key, '-'), date '2020-01-01' + least((n::int - 1) / 2, 2)
		FROM unnest($1::text[]) WITH ORDINALITY keys(key, n) ORDER BY n`, strings.Fields(keys))
	r.exec(`UPDATE outbox_relay SET done = currval('outbox_position_seq') WHERE name = $1`, r.slot)
}

func (r *rig) recordDeadLetters(relay, positions string) {
	r.t.Helper()
	r.exec(`UPDATE outbox_relay SET state = jsonb_build_object('key', 'key', 'dead', $2::text) WHERE name = $1`, relay, positions)
}

// wantWarning requires a text in the log and in the report of -check, which must pass.
func (r *rig) wantWarning(text string, change ...func(*prune.Config)) {
	r.t.Helper()
	if !strings.Contains(r.log.String(), text) {
		r.t.Errorf("the log lacks %q:\n%s", text, r.log)
	}
	report := prune.Check(r.ctx(), r.config(change...))
	for _, finding := range report.Checks {
		if report.ExitCode == 0 && strings.Contains(finding.Message, text) {
			return
		}
	}
	r.t.Errorf("-check fails or lacks %q: %+v", text, report)
}

func detachPartitions(c *prune.Config) { c.Partitions = prune.Detach }

func assumeDelivered(c *prune.Config) {
	c.AgeBy, c.TimeColumn, c.BatchSize, c.AssumeBefore = prune.ByColumn, "created_at", 1, time.Now().Add(time.Hour)
}

func TestOpenDeadLetterKeepsTheLaterRowsOfItsKey(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		mode   string
		second bool // the dead letter is that of an unlisted relay
		change []func(*prune.Config)
		left   string
	}{
		"proof by position":  {mode: "polling", left: "2 6"},
		"proof by slot":      {mode: "replication", left: "2 6"},
		"second relay":       {mode: "replication", second: true, left: "2 6"},
		"assumed delivery":   {mode: "polling", change: []func(*prune.Config){assumeDelivered}, left: "2 6"},
		"dropped partitions": {mode: "polling", change: []func(*prune.Config){drop}, left: "2 6"},
		"detached partition": {mode: "polling", second: true, change: []func(*prune.Config){detachPartitions}, left: "1 2 5 6"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := keyedRig(t, tt.mode)
			r.writeKeys("a a b - b a")
			relay := r.slot
			if tt.second {
				relay = secondRelay
				r.addSecondRelay("outbox", 6)
			}
			r.recordDeadLetters(relay, "{[2,3)}")
			r.mustPass(tt.change...)
			r.want(tt.left)
			r.wantWarning("relay " + relay + " has open dead letters")
			r.exec(`UPDATE outbox_relay SET state = state - 'dead'`)
			r.mustPass(tt.change...)
			r.want("")
		})
	}
}

func TestDeadLetterWithoutKeyKeepsOnlyItself(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "replication")
	r.writeKeys("a - - a")
	r.recordDeadLetters(r.slot, "{[2,3)}")
	r.mustPass()
	r.want("2")
}

func TestDiscardedDeadLetterReleasesItsKeyInTheNextPass(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "polling")
	r.writeKeys("a b a")
	r.recordDeadLetters(r.slot, "{[1,2)}")
	r.mustPass(keepAnHour)
	r.ageMarks()
	r.mustPass(keepAnHour)
	r.want("1 3")
	r.exec(`DELETE FROM outbox WHERE id = 1`)
	r.log = &buffer{}
	r.mustPass(keepAnHour)
	r.want("")
	if strings.Contains(r.log.String(), "dead letters") {
		t.Errorf("the log still reports dead letters:\n%s", r.log)
	}
}

func TestUnknownKeyColumnKeepsEveryLaterRow(t *testing.T) {
	t.Parallel()
	for name, sql := range map[string]string{
		"renamed":      `ALTER TABLE outbox RENAME key TO aggregate`,
		"not recorded": `UPDATE outbox_relay SET state = state - 'key'`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := keyedRig(t, "polling")
			r.writeKeys("a a b a")
			r.recordDeadLetters(r.slot, "{[2,3)}")
			r.exec(sql)
			r.mustPass()
			r.want("2 3 4")
			r.wantWarning("every row from position 2 on")
		})
	}
}

func TestFloodOfDeadLettersKeepsEveryLaterRow(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "polling")
	r.writeKeys("a " + strings.Repeat("b ", 1000) + "c c d")
	r.recordDeadLetters(r.slot, "{[2,1003)}")
	r.mustPass()
	r.wantRows(1003)
	r.wantWarning("every row from position 1001 on")
}

func TestDeadLetterRecordedDuringAPassKeepsItsKey(t *testing.T) {
	t.Parallel()
	r := keyedRig(t, "polling")
	r.writeKeys("a b b")
	r.addSecondRelay("outbox", 1)
	r.exec(`CREATE FUNCTION catch_up() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			UPDATE public.outbox_relay SET done = 3, state = '{"key": "key", "dead": "{[2,3)}"}' WHERE done = 1; RETURN NULL; END $$;
		CREATE TRIGGER catch_up AFTER DELETE ON outbox EXECUTE FUNCTION catch_up()`)
	r.refused(r.pass(impatient, func(c *prune.Config) { c.BatchSize = 1 }), errclass.Transient, "no progress")
	r.want("2 3")
}
