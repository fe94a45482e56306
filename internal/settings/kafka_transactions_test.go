package settings

import (
	"slices"
	"strings"
	"testing"
)

func TestTransactionalIDOption(t *testing.T) {
	base := []string{"-database.url=postgres://relay@127.0.0.1/shop", "-bootstrap.servers=127.0.0.1:9092"}
	for _, test := range []struct {
		args    []string
		id      string
		mistake string
	}{
		{args: nil},
		{args: []string{"-transactional.id=shop"}, id: "shop"},
		{args: []string{"-transactional.id=shop", "-transactional.id="}},
		{args: []string{"-transactional.id=my shop"}, mistake: "valid topic name"},
		{args: []string{"-transactional.id=" + strings.Repeat("a", 241)}, mistake: "valid topic name"},
		{args: []string{"-transactional.id=shop", "-route.topic.replacement=shop.receipts"}, mistake: "choose another id"},
		{args: []string{"-transactional.id=shop", "-errors.tolerance=all", "-errors.deadletterqueue.topic.name=shop.receipts"}, mistake: "choose another id"},
		{args: []string{"-transaction.timeout.ms=10"}, mistake: "transaction.timeout.ms"},
		{args: []string{"-max.in.flight.requests.per.connection=6"}, mistake: "max.in.flight"},
	} {
		set, s := Declare("test")
		switch err := set.Parse(slices.Concat(base, test.args), nil); {
		case test.mistake != "":
			if err == nil || !strings.Contains(err.Error(), test.mistake) {
				t.Errorf("%q: got %v, want an error with %q", test.args, err, test.mistake)
			}
		case err != nil || s.Relay.Transactions.ID != test.id:
			t.Errorf("%q: got id %q and %v, want %q", test.args, s.Relay.Transactions.ID, err, test.id)
		}
	}
}
