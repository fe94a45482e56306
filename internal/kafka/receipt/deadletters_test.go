package receipt

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"testing"
)

func TestStoredDeadLettersAreStable(t *testing.T) {
	t.Parallel()
	values := EncodeDead([]Fingerprint{{1}, {15: 2}}, 1000)
	const want = "44" + "01000000000000000000000000000000" + "00000000000000000000000000000002"
	if len(values) != 1 || hex.EncodeToString(values[0]) != want {
		t.Errorf("got %x, want %s", values, want)
	}
}

func TestDeadSetIsBoundedAndForgetsNothing(t *testing.T) {
	t.Parallel()
	delivered := Fingerprint{15: 1}
	for _, count := range []int{deadLimit, 2 * deadLimit} {
		dead := make([]Fingerprint, count)
		for i := range dead {
			binary.BigEndian.PutUint64(dead[i][:], uint64(i))
		}
		var set DeadSet
		set.add(Receipt{Fingerprints: []Fingerprint{delivered}}.Encode())
		for _, value := range EncodeDead(dead, 20_000) {
			set.add(value)
		}
		for i, f := range dead {
			if !set.MayContain(f) {
				t.Fatalf("dead letter %d of %d is forgotten", i, count)
			}
		}
		if len(set.fingerprints) > deadLimit {
			t.Errorf("the set holds %d fingerprints", len(set.fingerprints))
		}
		if count <= deadLimit && set.MayContain(delivered) {
			t.Error("a delivered event counts as a dead letter, although the set has room")
		}
	}
}

func TestReadThatStartsAtAReceiptNotesItsDeadLetters(t *testing.T) {
	t.Parallel()
	dead := []Fingerprint{{1}}
	// The commit marker of a torn transaction has offset 6.
	values := map[int64][]byte{5: EncodeDead(dead, 1000)[0], 7: Receipt{Fingerprints: dead}.Encode()}
	log := Log{Start: 5, End: 8, Read: func(_ context.Context, from, to int64, visit func(int64, []byte) error) (err error) {
		if from < 5 {
			t.Errorf("offset %d precedes the log", from)
		}
		for offset := from; offset < to && err == nil; offset++ {
			if value, exists := values[offset]; exists {
				err = visit(offset, value)
			}
		}
		return err
	}}
	var set DeadSet
	visits := 0
	err := log.NotingDead(&set).Read(t.Context(), 7, 8, func(offset int64, _ []byte) error {
		if offset != 7 {
			t.Errorf("offset %d is outside the range", offset)
		}
		visits++
		return nil
	})
	if err != nil || visits != 1 || !set.MayContain(dead[0]) {
		t.Errorf("error %v, %d records visited, dead letter noted: %t", err, visits, set.MayContain(dead[0]))
	}
}
