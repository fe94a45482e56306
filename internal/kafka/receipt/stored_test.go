package receipt

import (
	"encoding/hex"
	"slices"
	"testing"

	"github.com/outbox-relay/outbox-relay/router"
)

// Release 4 wrote such records to the receipts topic, so neither the layout nor the hash of the key may change.
func TestReopeningsOfRelease4(t *testing.T) {
	t.Parallel()
	value, err := hex.DecodeString("52" + "9fdf32b2173034f9" + "000000000000002a" + "01" + "0000000000000001" + "0000000000000002" + "00")
	if err != nil {
		t.Fatal(err)
	}
	event := Event{Record: &router.Record{Topic: "orders", Key: []byte("order-7")}}
	event.Row = 5
	want := []Reopening{{key: event.orderKey(), position: 42, polledToo: true}, {key: 1, position: 2}}
	if got := decodeReopenings(value); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
