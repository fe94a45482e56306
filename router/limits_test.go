package router_test

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

func expandingPlan(t *testing.T) *router.Plan {
	t.Helper()
	options := router.DefaultOptions()
	options.ExpandJSONPayload = true
	options.ValueConverter = schema.Converter{Name: "json", SchemasEnable: true}
	options.AdditionalPlacement = "type:envelope"
	options.MaxRecordBytes = 100_000
	r, err := router.New(options)
	if err != nil {
		t.Fatal(err)
	}
	plan, err := r.Bind(outbox())
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

func TestOversizedExpansionIsARowError(t *testing.T) {
	t.Parallel()
	var objects strings.Builder
	for i := range 3000 {
		fmt.Fprintf(&objects, `{"k%d":1},`, i)
	}
	err := expandingPlan(t).Route(row(uuid, "Order", "1", "Placed", `{"a":[`+objects.String()+`{}]}`), 0, new(router.Record))
	if rowErr, ok := errors.AsType[*router.RowError](err); !ok || rowErr.Column != "payload" {
		t.Errorf("got %v, want an error about the payload column", err)
	}
}

// Not parallel: it measures the heap.
func TestSchemaCachesAreBoundedInBytes(t *testing.T) {
	plan := expandingPlan(t)
	key := strings.Repeat("k", 200_000)
	var record router.Record
	for i := range 150 {
		if err := plan.Route(row(uuid, "Order", "1", "Placed", fmt.Sprintf(`{"%s%d":1}`, key, i)), 0, &record); err != nil {
			t.Fatal(err)
		}
	}
	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	if memory.HeapAlloc > 50<<20 {
		t.Errorf("%d MB are in use", memory.HeapAlloc>>20)
	}
	runtime.KeepAlive(plan)
}
