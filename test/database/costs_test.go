package database_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/freeport"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// TestCatalogXminAge keeps the slot where it is while transactions go on: what vacuum may not remove is exported.
func TestCatalogXminAge(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	r.bootstrap = freeport.Refusing(t)
	p := r.stream(t)
	r.insert(t, "r1")
	r.db.Exec(t, `DO $$ BEGIN FOR i IN 1..1000 LOOP PERFORM txid_current(); COMMIT; END LOOP; END $$`)
	wait.Until(t, patience, "outbox_relay_slot_catalog_xmin_age is 1000 or more", func(ctx context.Context) error {
		_, body, err := procs.Get(ctx, p.Addr, "/metrics")
		if err != nil {
			return err
		}
		_, rest, _ := strings.Cut(string(body), "\noutbox_relay_slot_catalog_xmin_age{")
		_, value, _ := strings.Cut(rest, "} ")
		value, _, _ = strings.Cut(value, "\n")
		if age, err := strconv.ParseFloat(value, 64); err != nil || age < 1000 {
			return fmt.Errorf("it is %q", value)
		}
		return nil
	})
}
