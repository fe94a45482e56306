package receipt

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/router"
)

func sampleEvent() *Event {
	return &Event{
		Place: Place{LSN: 1000, Row: 2},
		Record: &router.Record{
			Topic: "orders", Partition: router.ByKey, Key: []byte("ab"), Value: []byte("c"), Timestamp: 1,
			Headers: []router.Header{{Key: runIDHeader, Value: []byte("run")}, {Key: "id", Value: []byte("7")}},
		},
	}
}

// Stored receipts must be understood by later versions.
func TestStoredFormatIsStable(t *testing.T) {
	e := sampleEvent()
	got := hex.EncodeToString(Receipt{Last: e.Place, Fingerprints: []Fingerprint{NewHasher("cluster", "dead").Sum(e)}}.Encode())
	const want = "01" + "00000000000003e8" + "0000000000000002" + "0000000000000000" + "85d820ca6b048de318b81394b1d7e897"
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestStoredFingerprintOfARowWithNullsIsStable(t *testing.T) {
	got := testHasher.Sum(&Event{Place: Place{Position: 5}, Table: "outbox", Record: &router.Record{Topic: "orders", Partition: router.ByKey}})
	if want := "9f8207aee74f16e1255b448a2ac4b7d5"; hex.EncodeToString(got[:]) != want {
		t.Errorf("got %x, want %s", got, want)
	}
}

func TestFingerprintCoversEverythingButWhatChangesOnReplay(t *testing.T) {
	hasher := NewHasher("cluster", "")
	original := hasher.Sum(sampleEvent())
	seen := map[Fingerprint]string{
		original: "original",
		NewHasher("mirror", "").Sum(sampleEvent()):      "cluster",
		NewHasher("cluster", "dead").Sum(sampleEvent()): "dead-letter topic",
	}
	if len(seen) != 3 {
		t.Errorf("the scope is ignored: %v", seen)
	}
	for name, change := range map[string]func(*Event){
		"LSN":           func(e *Event) { e.LSN++ },
		"row":           func(e *Event) { e.Row++ },
		"position":      func(e *Event) { e.Position = 1000 },
		"table":         func(e *Event) { e.Position, e.Table = 1000, "other" },
		"refused":       func(e *Event) { e.Refused = true },
		"content":       func(e *Event) { e.Content[0] = 1 },
		"other content": func(e *Event) { e.Content[0] = 2 },
		"topic":         func(e *Event) { e.Record.Topic = "staging" },
		"partition":     func(e *Event) { e.Record.Partition = 0 },
		"null key":      func(e *Event) { e.Record.Key = nil },
		"empty key":     func(e *Event) { e.Record.Key = []byte{} },
		"null value":    func(e *Event) { e.Record.Value = nil },
		"empty value":   func(e *Event) { e.Record.Value = []byte{} },
		"value":         func(e *Event) { e.Record.Value = []byte("d") },
		"moved byte":    func(e *Event) { e.Record.Key, e.Record.Value = []byte("a"), []byte("bc") },
		"header name":   func(e *Event) { e.Record.Headers[1].Key = "ID" },
		"header value":  func(e *Event) { e.Record.Headers[1].Value = []byte("8") },
	} {
		e := sampleEvent()
		change(e)
		fingerprint := hasher.Sum(e)
		if other, collides := seen[fingerprint]; collides {
			t.Errorf("%s has the fingerprint of %s", name, other)
		}
		seen[fingerprint] = name
	}

	replayed := sampleEvent()
	replayed.Record.Timestamp, replayed.Record.Headers[0].Value = 2, []byte("another run")
	if hasher.Sum(replayed) != original {
		t.Error("the timestamp or the run id changes the fingerprint")
	}
	streamed, polled := sampleEvent(), sampleEvent()
	streamed.Position, polled.Place = 5, Place{Position: 5}
	if hasher.Sum(streamed) != hasher.Sum(polled) {
		t.Error("a row has different fingerprints in the two modes")
	}
	if allocations := testing.AllocsPerRun(10, func() { hasher.Sum(polled) }); allocations > 0 {
		t.Errorf("%v allocations per event", allocations)
	}
}

// history is a receipts partition in memory. Nil values stand for markers and aborted records.
type history struct {
	values [][]byte
	read   int
}

var testHasher = NewHasher("cluster", "")

// events returns the numbered events [from, to), three per transaction, for four keys.
func events(from, to int, branch string) (all []*Event) {
	for n := from; n < to; n++ {
		all = append(all, &Event{
			Place:  Place{LSN: uint64(100 + n/3), Row: uint64(1 + n%3), Position: uint64(1 + n)},
			Record: &router.Record{Key: fmt.Append(nil, n%4), Value: fmt.Append(nil, branch, n)},
		})
	}
	return all
}

func (h *history) commit(all []*Event, perReceipt int) {
	for part := range slices.Chunk(all, perReceipt) {
		r := Receipt{Last: part[len(part)-1].Place}
		for _, e := range part {
			r.Fingerprints = append(r.Fingerprints, testHasher.Sum(e))
		}
		h.values = append(h.values, r.Encode(), nil)
	}
}

func (h *history) log() Log {
	return Log{End: int64(len(h.values)), Read: func(_ context.Context, from, to int64, visit func(int64, []byte) error) error {
		for offset := from; offset < to; offset++ {
			if h.read++; h.values[offset] == nil {
				continue
			}
			if err := visit(offset, h.values[offset]); err != nil {
				return err
			}
		}
		return nil
	}}
}

func (h *history) window(t *testing.T, size int) *Window {
	t.Helper()
	w, err := LoadWindow(t.Context(), h.log(), testHasher, size)
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// requireSent replays events, and requires that exactly the wanted ones are not skipped.
func requireSent(t *testing.T, m Matcher, replayed, want []*Event) {
	t.Helper()
	var sent []*Event
	for _, e := range replayed {
		verdict, err := m.Match(t.Context(), e, testHasher.Sum(e))
		if err != nil {
			t.Fatal(err)
		}
		if !verdict.Delivered {
			sent = append(sent, e)
		}
	}
	if !slices.Equal(sent, want) {
		t.Fatalf("%d of %d events are sent, want %d or others", len(sent), len(replayed), len(want))
	}
}

func TestRandomReplaysAndRestores(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		var h history
		committed := 1 + random.IntN(400)
		original := events(0, committed+20, "a")
		h.commit(original[:committed], 1+random.IntN(30))

		// The replay starts anywhere, and a restore may have replaced the events from fork on.
		start := random.IntN(committed + 1)
		fork := start + random.IntN(len(original)-start+1)
		replayed := slices.Concat(original[start:fork], events(fork, len(original), "b"))
		want := replayed[min(fork, committed)-start:]
		requireSent(t, NewSequence(h.log(), testHasher), replayed, want)
		requireSent(t, h.window(t, 400), replayed, want)
	}
}

func TestSequenceFollowsReplayBeyondItsMemory(t *testing.T) {
	var h history
	all := events(0, 2*readAheadLimit+10, "a")
	h.commit(all[:len(all)-5], maxFingerprints)
	requireSent(t, NewSequence(h.log(), testHasher), all[1:], all[len(all)-5:])
}

func TestSequenceReadsLittleAfterGracefulShutdown(t *testing.T) {
	var h history
	all := events(0, 3000, "a")
	h.commit(all[:2990], 1)
	requireSent(t, NewSequence(h.log(), testHasher), all[2990:], all[2990:])
	if h.read > 16 {
		t.Errorf("%d offsets were read", h.read)
	}
}

// A search for each receipt would stall delivery for a time that grows with the square of the replay.
func TestSequenceSearchesOnlyForTheStartOfAReplay(t *testing.T) {
	var h history
	all := events(0, 100, "a")
	h.commit(all, 1)
	requireSent(t, NewSequence(h.log(), testHasher), all, nil)
	if h.read > 2*len(h.values) {
		t.Errorf("%d offsets were read in a log of %d", h.read, len(h.values))
	}
}

func TestSequenceSkipsNothingAfterMiss(t *testing.T) {
	var h history
	all := events(0, 30, "a")
	h.commit(all[10:], 5) // retention has deleted the first receipts
	requireSent(t, NewSequence(h.log(), testHasher), all, all)
}

func TestUnknownReceiptsProveNothing(t *testing.T) {
	all := events(0, 3, "a")
	for _, damage := range []func([]byte) []byte{
		func(value []byte) []byte { return append([]byte{version + 1}, value[1:]...) },
		func(value []byte) []byte { return value[:len(value)-1] },
		func(value []byte) []byte { return value[:0] },
	} {
		var h history
		h.commit(all, 3)
		h.values[0] = damage(h.values[0])
		requireSent(t, NewSequence(h.log(), testHasher), all, all)
		requireSent(t, h.window(t, 10), all, all)
	}
}

func TestReadErrorsAreReturned(t *testing.T) {
	failure := errors.New("unavailable")
	log := Log{End: 10, Read: func(context.Context, int64, int64, func(int64, []byte) error) error { return failure }}
	if verdict, err := NewSequence(log, testHasher).Match(t.Context(), sampleEvent(), Fingerprint{}); verdict.Delivered || !errors.Is(err, failure) {
		t.Errorf("Sequence: %t, %v", verdict.Delivered, err)
	}
	if _, err := LoadWindow(t.Context(), log, testHasher, 10); !errors.Is(err, failure) {
		t.Errorf("Window: %v", err)
	}
}

func TestNoFailedReadIsTakenForAMissingReceipt(t *testing.T) {
	var h history
	all := events(0, 30, "a")
	h.commit(all, 1)
	failure := errors.New("unavailable")
	for failing := 1; ; failing++ {
		log, reads := h.log(), 0
		log.Read = func(ctx context.Context, from, to int64, visit func(int64, []byte) error) error {
			if reads++; reads == failing {
				return failure
			}
			return h.log().Read(ctx, from, to, visit)
		}
		sequence := NewSequence(log, testHasher)
		var err error
		for i := 0; i < len(all) && err == nil; i++ {
			_, err = sequence.Match(t.Context(), all[i], testHasher.Sum(all[i]))
		}
		if reads < failing {
			return
		}
		if !errors.Is(err, failure) {
			t.Errorf("read %d failed, but the replay returned %v", failing, err)
		}
	}
}

func TestReceiptWithoutContentStillSkipsItsEventsAfterAnUpgrade(t *testing.T) {
	var h history
	all := events(0, 6, "a")
	h.commit(all[:4], 2)
	for i, e := range all {
		e.Content = Fingerprint{1, byte(i)}
	}
	requireSent(t, NewSequence(h.log(), testHasher), all, all[4:])
	requireSent(t, h.window(t, 10), all, all[4:])
}

func TestContentDependsOnExactlyTheInputsOfItsEvent(t *testing.T) {
	var digester Digester
	digest := func(inputs [][]byte) Fingerprint {
		for _, input := range inputs {
			digester.Add(input)
		}
		return digester.Sum()
	}
	all := [][][]byte{{nil}, {{}}, {{1}}, {{2}}, {{1, 2}}, {{1}, {2}}, {{2}, {1}}}
	for i, first := range all {
		for j, second := range all {
			if same := digest(first) == digest(second); same != (i == j) {
				t.Errorf("%#v and %#v have the same digest: %t", first, second, same)
			}
		}
	}
}

// A record that exceeds max.request.size would stop the relay at every attempt to commit.
func TestEveryKindOfRecordFitsItsSizeLimit(t *testing.T) {
	for size := 100; size < 400; size++ {
		full := make([]Fingerprint, Capacity(size))
		values := EncodeDead(full, size)
		if len(values) != 1 {
			t.Fatalf("the dead letters of one receipt need %d records of %d bytes", len(values), size)
		}
		values = append(values, Receipt{Fingerprints: full}.Encode())
		values = append(values, EncodeReopenings(slices.Repeat([]*Reopening{{}}, 50), size)...)
		for _, value := range values {
			if len(value) > size {
				t.Fatalf("a record of kind %q has %d bytes, want at most %d", value[0], len(value), size)
			}
		}
	}
}
