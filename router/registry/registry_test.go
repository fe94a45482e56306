package registry_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/kafka"
	"github.com/outbox-relay/outbox-relay/router/registry"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/schema/avro"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// text is a value's schema, as a NOT NULL column has it, and its encoder.
var text = bind(&schema.Schema{Type: schema.TypeString})

func bind(s *schema.Schema) schema.Writer {
	w, err := avro.Format{MetaData: true}.Bind(s)
	if err != nil {
		panic(err)
	}
	return w
}

func message(topic, value string) *kafka.Message {
	data, err := text.Append(nil, schema.Value{Type: schema.TypeString, Bytes: []byte(value)})
	if err != nil {
		panic(err)
	}
	return &kafka.Message{Record: router.Record{Topic: topic, Value: data, ValueSchema: text.Registered()}}
}

// list is a Source that has all its messages from the start.
type list struct {
	messages []*kafka.Message
	ready    chan struct{}
}

func (l *list) Ready() <-chan struct{} { return l.ready }
func (l *list) MaySend() bool          { return true }
func (l *list) Acked([]*kafka.Message) {}
func (l *list) Closed() bool           { return len(l.messages) == 0 }
func (l *list) Take(dst []*kafka.Message) []*kafka.Message {
	n := min(len(l.messages), cap(dst)-len(dst))
	dst = append(dst, l.messages[:n]...)
	l.messages = l.messages[n:]
	return dst
}

// stand is a registry in memory, and a relay's side of it.
type stand struct {
	fake     *srfake.Registry
	asked    atomic.Int64
	registry *registry.Registry
}

func newStand(t *testing.T, change func(*registry.Config)) *stand {
	t.Helper()
	s := &stand{fake: srfake.New()}
	t.Cleanup(s.fake.Close)
	s.fake.Intercept(func(http.ResponseWriter, *http.Request) bool { s.asked.Add(1); return false })
	config := registry.Config{URLs: []string{s.fake.URL()}, AutoRegister: true, Strategy: registry.Strategies[0]}
	if change != nil {
		change(&config)
	}
	var err error
	if s.registry, err = registry.New(nil, &config, zerolog.Nop(), func(string) {}); err != nil {
		t.Fatal(err)
	}
	return s
}

// take plays the producer until it has all messages.
func (s *stand) take(t *testing.T, messages ...*kafka.Message) []*kafka.Message {
	t.Helper()
	src := &list{messages: messages, ready: make(chan struct{}, 1)}
	wake := func() {
		select {
		case src.ready <- struct{}{}:
		default:
		}
	}
	with, stop := s.registry.Source(t.Context(), src, wake)
	defer stop()
	var got []*kafka.Message
	for deadline := time.After(time.Minute); ; {
		taken := with.Take(make([]*kafka.Message, 0, 16))
		got = append(got, taken...)
		if with.Closed() {
			return got
		}
		if len(taken) == cap(taken) {
			continue
		}
		select {
		case <-with.Ready():
		case <-deadline:
			t.Fatalf("%d of %d messages came", len(got), len(messages))
		}
	}
}

func id(m *kafka.Message) int { return int(binary.BigEndian.Uint32(m.Value[1:5])) }

func TestEachSchemaIsAskedForOnceAndTheOrderStays(t *testing.T) {
	s := newStand(t, nil)
	var messages []*kafka.Message
	for i := range 500 {
		messages = append(messages, message(fmt.Sprintf("t%d", i%50), "x"))
	}
	got := s.take(t, messages...)
	for i, m := range got {
		if m != messages[i] || id(m) == 0 {
			t.Fatalf("message %d: another than was given, or without an id: %x", i, m.Value)
		}
	}
	if asked := s.asked.Load(); asked != 50 {
		t.Errorf("%d requests for 50 topics", asked)
	}
	if again := s.take(t, message("t7", "y")); id(again[0]) == 0 || s.asked.Load() != 50 {
		t.Errorf("a later session: id %d, %d requests", id(again[0]), s.asked.Load())
	}
}

// A registry judges a schema by the versions before it, so their order decides which events it refuses.
func TestVersionsOfASubjectFollowTheOrderOfEvents(t *testing.T) {
	s := newStand(t, nil)
	var failed atomic.Bool
	s.fake.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
		first := !failed.Swap(true) // the others get the time to overtake it
		if first {
			w.WriteHeader(http.StatusInternalServerError)
		}
		return first
	})
	var messages []*kafka.Message
	for i := range 20 {
		m := message("a", "x")
		m.ValueSchema = bind(&schema.Schema{Type: schema.TypeStruct, Name: fmt.Sprintf("V%d", i+1)}).Registered()
		messages = append(messages, m)
	}
	for i, m := range s.take(t, messages...) {
		if got, _ := s.fake.GetSchema("a-value", i+1); got.ID != id(m) {
			t.Fatalf("version %d is %s, want %s", i+1, got.Schema.Schema, m.ValueSchema.Text)
		}
	}
}

func TestTopicsThatShareASubjectAskOnce(t *testing.T) {
	s := newStand(t, func(c *registry.Config) { c.Strategy = "RecordNameStrategy" })
	a, b := message("a", "x"), message("b", "x")
	a.ValueSchema = bind(&schema.Schema{Type: schema.TypeStruct, Name: "Order"}).Registered()
	b.ValueSchema = a.ValueSchema
	s.take(t, a, b)
	if id(a) == 0 || id(a) != id(b) || s.asked.Load() != 1 {
		t.Errorf("ids %d and %d after %d requests", id(a), id(b), s.asked.Load())
	}
}

func TestAwayIsWaitedFor(t *testing.T) {
	s := newStand(t, nil)
	var left atomic.Int64
	left.Store(3)
	var during atomic.Pointer[registry.Status]
	s.fake.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
		if left.Add(-1) < 0 {
			return false
		}
		during.Store(new(s.registry.Status()))
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	})
	if got := s.take(t, message("a", "x")); id(got[0]) == 0 || got[0].Refused != nil {
		t.Errorf("got %x, refused %v", got[0].Value, got[0].Refused)
	}
	if st := during.Load(); st.Failing.IsZero() || !strings.Contains(st.LastError, "503") {
		t.Errorf("status during the outage: %+v", st)
	}
	if st := s.registry.Status(); !st.Failing.IsZero() {
		t.Errorf("status after it: %+v", st)
	}
}

func TestRefusedIsAnEventThatCannotBeSent(t *testing.T) {
	s := newStand(t, nil)
	s.fake.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if !strings.Contains(r.URL.Path, "/a-value/") {
			return false
		}
		w.WriteHeader(http.StatusConflict)
		fmt.Fprint(w, `{"error_code":409,"message":"string cannot be read as int"}`)
		return true
	})
	got := s.take(t, message("a", "hello"), message("b", "x"), message("a", "again"))
	r := got[0].Refused
	if r == nil || r.Reason != kafka.ReasonSchema || !strings.Contains(r.Detail, `"a-value"`) || !strings.Contains(r.Detail, "string cannot be read as int") {
		t.Fatalf("refused: %+v", r)
	}
	if string(got[0].Value) != "hello" {
		t.Errorf("the dead letter's value is %q", got[0].Value)
	}
	if got[1].Refused != nil || got[2].Refused == nil {
		t.Errorf("another topic: %v; the next event: %v", got[1].Refused, got[2].Refused)
	}
	if asked := s.asked.Load(); asked != 2 {
		t.Errorf("%d requests, want 2: a refusal is remembered", asked)
	}
}

func TestLatestVersionIsWrittenBy(t *testing.T) {
	s := newStand(t, func(c *registry.Config) { c.AutoRegister, c.UseLatest = false, true })
	theirs := `{"type":"record","name":"Theirs","fields":[{"name":"more","type":"int","default":7},{"name":"n","type":"long"},{"name":"note","type":["null",{"type":"record","name":"note","fields":[{"name":"note","type":["null","string"]}]}]}]}`
	if _, _, err := s.fake.RegisterSchema("a-value", sr.Schema{Schema: theirs, Type: sr.TypeAvro}); err != nil {
		t.Fatal(err)
	}
	inner := &schema.Schema{Type: schema.TypeStruct, Optional: true, Name: "note", Fields: []schema.Field{{Name: "note", Schema: &schema.Schema{Type: schema.TypeString, Optional: true}}}}
	mine := bind(&schema.Schema{Type: schema.TypeStruct, Name: "Theirs", Fields: []schema.Field{{Name: "note", Schema: inner}, {Name: "n", Schema: &schema.Schema{Type: schema.TypeInt32}}}})
	word := schema.Value{Type: schema.TypeString, Bytes: []byte("x")}
	data, err := mine.Append(nil, schema.Value{Type: schema.TypeStruct, Items: []schema.Value{{Type: schema.TypeStruct, Items: []schema.Value{word}}, {Type: schema.TypeInt32, Int: 5}}})
	if err != nil {
		t.Fatal(err)
	}
	got := s.take(t, &kafka.Message{Record: router.Record{Topic: "a", Value: data, ValueSchema: mine.Registered()}})
	if want := "\x0e\x0a\x02\x02\x02x"; got[0].Refused != nil || string(got[0].Value[5:]) != want {
		t.Errorf("got %x, refused %+v, want %x", got[0].Value[5:], got[0].Refused, want)
	}
}

func TestKeyOfADeadLetterIsReadableWithTheLatestVersion(t *testing.T) {
	var config registry.Config
	s := newStand(t, func(c *registry.Config) { c.AutoRegister, c.UseLatest = false, true; config = *c })
	_, _, err := s.fake.RegisterSchema("a-key", sr.Schema{Schema: `["null","string"]`, Type: sr.TypeAvro})
	if err == nil {
		s.registry, err = registry.New(&config, &config, zerolog.Nop(), func(string) {})
	}
	if err != nil {
		t.Fatal(err)
	}
	m := message("a", "its subject is missing")
	m.Key, m.KeySchema = message("a", "key").Value, text.Registered()
	if s.take(t, m); m.Refused == nil || string(m.Key) != "key" {
		t.Errorf("key %q, refused: %+v", m.Key, m.Refused)
	}
}

func TestWrongPasswordIsSaid(t *testing.T) {
	fake := srfake.New(srfake.WithAuth("Basic cmVsYXk6czNjcmV0Ong=")) // relay:s3cret:x
	t.Cleanup(fake.Close)
	for password, want := range map[string]bool{"s3cret:x": true, "wrong": false, "s3cret:x\n": false} {
		c := registry.Config{URLs: []string{fake.URL()}, AutoRegister: true, Strategy: registry.Strategies[0],
			User: func() (string, error) { return "relay:" + password, nil }}
		r, err := registry.New(&c, nil, zerolog.Nop(), func(string) {})
		if err != nil {
			t.Fatal(err)
		}
		err = r.Greet(t.Context())
		var denied *registry.DeniedError
		if ok := !errors.As(err, &denied); ok != want || !ok && (!strings.Contains(err.Error(), "basic.auth.user.info") || strings.Contains(err.Error(), password)) {
			t.Errorf("password %q: got %v", password, err)
		}
		if hinted := strings.Contains(fmt.Sprint(err), "line break"); hinted != strings.HasSuffix(password, "\n") {
			t.Errorf("password %q: got %v", password, err)
		}
	}
}

func TestCheckChangesNothing(t *testing.T) {
	s := newStand(t, nil)
	for _, subject := range []string{"orders-value", "bills-value", "other-value", "orders-key"} {
		if _, _, err := s.fake.RegisterSchema(subject, sr.Schema{Schema: `"int"`, Type: sr.TypeAvro}); err != nil {
			t.Fatal(err)
		}
	}
	s.fake.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasPrefix(r.URL.Path, "/compatibility/subjects/bills-value/") {
			return false
		}
		fmt.Fprint(w, `{"is_compatible":false,"messages":["string is no int"]}`)
		return true
	})
	got := s.registry.Check(t.Context(), func(topic string) bool { return topic != "other" }, []router.Record{message("any", "").Record})
	if len(got) != 3 || got[0].Subject != "" || got[0].Err != nil {
		t.Fatalf("verdicts: %+v", got)
	}
	for _, v := range got[1:] {
		var refused *registry.RefusedError
		if want := v.Subject == "bills-value"; errors.As(v.Err, &refused) != want || want && !strings.Contains(v.Err.Error(), "string is no int") {
			t.Errorf("%s: %v", v.Subject, v.Err)
		}
	}
	if _, ok := s.fake.GetSchema("orders-value", 2); ok {
		t.Error("a schema was registered")
	}
}
