package settings

import (
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/router"
)

func TestDebeziumServerKeepsPartitionsSince37(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		args      string
		partition int32
		warns     bool
	}{
		{"-table.fields.additional.placement=type:header,p:partition", router.ByKey, true},
		{"-table.fields.additional.placement=p:partition -debezium.compatibility=3.6", router.ByKey, false},
		{"-table.fields.additional.placement=p:partition -debezium.compatibility=3.7", 2, false},
		{"-table.fields.additional.placement=p:partition -debezium.compatibility=3.8", 2, false},
		{"-table.fields.additional.placement=p:header:partition", router.ByKey, false},
	} {
		s := parsed(t, strings.Fields("-debezium.server "+test.args)...)
		chain, err := s.transforms()
		if err != nil {
			t.Fatal(err)
		}
		rec := router.Record{Partition: 2, Timestamp: 1}
		var log strings.Builder
		logImport(zerolog.New(&log), s.Imported())
		if err := chain.Apply(&rec); err != nil || rec.Partition != test.partition || rec.Timestamp == 1 || (log.Len() > 0) != test.warns {
			t.Errorf("%s: partition %d, timestamp %d, error %v, log %q", test.args, rec.Partition, rec.Timestamp, err, &log)
		}
	}
}

func TestDebezium37SendsAllContextHeaders(t *testing.T) {
	t.Parallel()
	if got := parsed(t, "-extended.headers.enabled", "-topic.prefix=shop", "-debezium.compatibility=3.7").Router.Context; len(got) != 4 {
		t.Errorf("got %v, want 4 headers", got)
	}
}
