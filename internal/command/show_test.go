package command_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/outbox-relay/outbox-relay/internal/command"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
)

// shownData is a key or a value in the output of -show.format json.
type shownData []byte

func (d *shownData) UnmarshalJSON(text []byte) error {
	var binary struct{ Base64 []byte }
	if text[0] == '{' {
		err := json.Unmarshal(text, &binary)
		*d = binary.Base64
		return err
	}
	var value *string
	err := json.Unmarshal(text, &value)
	if value != nil {
		*d = shownData(*value)
	}
	return err
}

type shownRecord struct {
	Topic      string
	Partition  *int32
	Timestamp  *int64
	Key, Value shownData
	Headers    []struct{ Key, Value shownData }
}

// show runs -show with only the database among its options.
func (r *rig) show(args ...string) (output string, err error) {
	var out strings.Builder
	args = append([]string{"-database.url=" + r.db.DSN}, args...)
	err = command.Run(r.t.Context(), daemon.Process{Args: args, Stdout: &out, Stderr: &out}, "test", nil)
	return out.String(), err
}

// showAndSend returns what -show prints for the only row, and what Kafka then receives.
func (r *rig) showAndSend(options string) (shown shownRecord, sent *kgo.Record) {
	r.t.Helper()
	output, err := r.show(append(strings.Fields(options), "-show=true", "-show.format=json")...)
	if err == nil {
		err = json.Unmarshal([]byte(output), &shown)
	}
	if err != nil {
		r.t.Fatalf("%v\n%s", err, output)
	}
	r.pending = 1
	r.run(options, daemon.OK)
	return shown, kafkatest.Read(r.t, r.cluster.ListenAddrs(), kafkatest.Count(1), shown.Topic)[0]
}

func TestShowPrintsWhatKafkaReceives(t *testing.T) {
	t.Parallel()
	const jsonPayload = `ALTER payload TYPE jsonb USING '{"cents": 1250, "note": "ü"}'`
	for name, test := range map[string]struct{ alter, options string }{
		"string":    {jsonPayload, "-table.fields.additional.placement=type:header:eventType"},
		"json":      {jsonPayload, "-key.converter=json -value.converter=json -table.expand.json.payload"},
		"envelope":  {jsonPayload, "-value.converter=json -table.fields.additional.placement=type:envelope"},
		"bytearray": {`ALTER payload TYPE bytea USING '\x00ff1b'::bytea`, "-value.converter=bytearray"},
		"binary":    {`ALTER payload TYPE bytea USING '\x00ff1b'::bytea`, "-value.converter=binary"},
		"tombstone": {`ALTER payload TYPE text USING NULL`, "-route.tombstone.on.empty.payload"},
		"columns": {`ADD at timestamp NOT NULL DEFAULT '2026-01-02 03:04:05.678', ADD part int NOT NULL DEFAULT 0`,
			"-table.field.event.timestamp=at -table.fields.additional.placement=part:partition"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.insert("a1", small)
			r.exec(`ALTER TABLE outbox ` + test.alter)
			shown, sent := r.showAndSend(test.options)
			var headers []kgo.RecordHeader
			for _, header := range shown.Headers {
				headers = append(headers, kgo.RecordHeader{Key: string(header.Key), Value: header.Value})
			}
			describe := func(key, value []byte, headers []kgo.RecordHeader) string {
				return fmt.Sprintf("%#v %#v %#v", key, value, headers)
			}
			if got, want := describe(shown.Key, shown.Value, headers), describe(sent.Key, sent.Value, sent.Headers); got != want {
				t.Errorf("-show has %s\nKafka has %s", got, want)
			}
			if byColumns := name == "columns"; (shown.Timestamp != nil) != byColumns || (shown.Partition != nil) != byColumns {
				t.Fatalf("the timestamp is %v, and the partition %v", shown.Timestamp, shown.Partition)
			} else if byColumns && (*shown.Timestamp != sent.Timestamp.UnixMilli() || *shown.Partition != sent.Partition) {
				t.Errorf("-show has the timestamp %d and partition %d, and Kafka %s and %d", *shown.Timestamp, *shown.Partition, sent.Timestamp, sent.Partition)
			}
		})
	}
}

func TestShowDecodesAvroWithoutARegistry(t *testing.T) {
	t.Parallel()
	const options = "-value.converter=avro -table.expand.json.payload -value.converter.schema.registry.url="
	r, registry := newRig(t), srfake.New()
	t.Cleanup(registry.Close)
	r.insert("a1", small)
	r.exec(`ALTER TABLE outbox ALTER payload TYPE jsonb USING '{"cents": 1250}'`)
	if output, err := r.show(append(strings.Fields(options+registry.URL()), "-show=true")...); err != nil || registry.SubjectExists(eventTopic+"-value") {
		t.Fatalf("-show has failed, or has registered a schema: %v\n%s", err, output)
	}

	shown, sent := r.showAndSend(options + registry.URL())
	registered, _ := registry.GetSchema(eventTopic+"-value", 1)
	const frame = 5
	schema, err := avro.Parse(registered.Schema.Schema, avro.WithLaxNames(nil))
	if err != nil {
		t.Fatal(err)
	}
	var value struct {
		Cents *int32 `avro:"cents"`
	}
	if _, err := schema.Decode(sent.Value[frame:], &value); err != nil || value.Cents == nil {
		t.Fatalf("decode %q: %v", sent.Value, err)
	}
	if !json.Valid(shown.Value) || !strings.Contains(string(shown.Value), fmt.Sprint(*value.Cents)) {
		t.Errorf("-show has %q for %d cents", shown.Value, *value.Cents)
	}
}

func TestShowNeedsOnlySelectAndEscapesWhatControlsATerminal(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	role := r.db.Name + "_reader"
	r.exec(`DROP TABLE outbox_relay; CREATE ROLE ` + role + ` LOGIN; GRANT SELECT ON outbox TO ` + role)
	r.exec(`INSERT INTO outbox (id, aggregateid, payload) VALUES (E'a\r1', '', E'\u001b[2J\u009b\u202eü\n')`)
	output, err := r.show("-database.user="+role, "-show=true")
	want := `public.outbox, id a\x0d1
  topic      outbox.event.order
  key        (empty)
  header     id: a\x0d1
  value      \x1b[2J\u{9b}\u{202e}ü\x0a

`
	if err != nil || output != want {
		t.Errorf("got %v and\n%s", err, output)
	}
}

func TestShowExitCodes(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.insert("a1", large)
	r.exec(`INSERT INTO outbox (id, aggregatetype, aggregateid) VALUES ('b1', 'no topic', 'b')`)
	r.insert("c1", small)
	for condition, want := range map[string]struct {
		code    int
		phrases []string
	}{
		"true":        {daemon.Human, []string{"max.request.size", "the topic name contains", "header     id: c1", "2 of 3 rows cannot be sent"}},
		"id = 'c1'":   {daemon.OK, []string{"key        c"}},
		"false":       {daemon.OK, []string{"No row matches"}},
		"typo = 1":    {daemon.Config, []string{`column "typo" does not exist`}},
		"id::int = 1": {daemon.Config, []string{"invalid input syntax"}},
	} {
		output, err := r.show(strings.TrimSpace(lowLimit), "-show", condition)
		output += fmt.Sprint(err)
		if daemon.Code(err) != want.code || slices.ContainsFunc(want.phrases, func(phrase string) bool { return !strings.Contains(output, phrase) }) {
			t.Errorf("%s: exit code %d, want %d and %q:\n%s", condition, daemon.Code(err), want.code, want.phrases, output)
		}
	}
}

func TestShowEndsQuietlyAtAClosedPipe(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.exec(`INSERT INTO outbox (id, aggregateid) SELECT n, n FROM generate_series(1, 5000) n`)
	var log strings.Builder
	closed := writerFunc(func([]byte) (int, error) { return 0, syscall.EPIPE })
	process := daemon.Process{Args: []string{"-database.url=" + r.db.DSN, "-show=true"}, Stdout: closed, Stderr: &log}
	if err := command.Run(t.Context(), process, "test", nil); err != nil || log.Len() > 0 {
		t.Errorf("got %v and %q", err, &log)
	}
}
