package receipt

import (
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
