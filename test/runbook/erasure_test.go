package runbook_test

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/test/harness/deployment"
	"github.com/outbox-relay/outbox-relay/test/harness/printed"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

const recoveryWouldFail = "slot recovery would fail if the slot were lost"

var remainingRows = regexp.MustCompile(`remaining\s+-+\s+(\d+)`)

// The statement must keep the rows that a slot recovery needs, and delete the others without causing a warning.
func TestEraseKey(t *testing.T) {
	t.Parallel()
	o := newOperator(t, new(section), deployment.Config{})
	blocks := pageSection(t, "security.md", "Erasing personal data").blocks
	if len(blocks) != 1 {
		t.Fatalf("the section has %d blocks, want 1", len(blocks))
	}
	script := strings.NewReplacer("type=customer", "type="+o.AggregateType("public"), "key=42", "key=person").Replace(blocks[0].text)
	erase := func() (remaining string) { return remainingRows.FindStringSubmatch(o.MustShell(script))[1] }
	awaitCheckpointOf := func(id string) {
		o.Await(`SELECT EXISTS (SELECT FROM outbox_relay r JOIN outbox o ON o.position <= r.done WHERE o.id = $1::text::uuid)`, id)
	}
	o.StopWriting()
	o.write("person", 1, 0)
	awaitCheckpointOf(o.write("person", 2, 0))

	var undelivered string
	o.Outage(func() {
		undelivered = o.write("person", 3, 0)
		if got := erase(); got != "2" {
			t.Fatalf("%s rows remain, want the checkpoint's last row and the undelivered one", got)
		}
		o.DropSlot()
	})
	o.relay.Await(t, 0, "slot recovery complete")
	o.awaitEvent(undelivered)

	o.StartWriting()
	wait.Until(t, deployment.Timeout, "no row remains", func(context.Context) error {
		if remaining := erase(); remaining != "0" {
			return errors.New(remaining)
		}
		return nil
	})
	awaitCheckpointOf(o.write("other", 1, 0))
	o.RequireDelivered()
	o.requireOutputOf(relayCommand+" -check", "delivery survives a failover")
	o.requireOutputOf(relayCommand+" -verify true", "OK: all")
	if strings.Contains(o.relay.Stderr(), recoveryWouldFail) {
		t.Errorf("the erasure caused a warning:\n%s", o.relay.Stderr())
	}
}

func TestDeletingOneUndeliveredRowKeepsSlotRecovery(t *testing.T) {
	t.Parallel()
	o := newOperator(t, new(section), deployment.Config{})
	var id string
	o.Outage(func() {
		id = o.write("person", 1, 0)
		o.Exec(`DELETE FROM outbox WHERE aggregateid = 'person'`)
	})
	o.awaitEvent(id)
	warning, _ := procs.LineField(o.relay.Await(t, 0, recoveryWouldFail).Text, "error")
	o.Await(`SELECT doubt IS NOT NULL FROM outbox_relay`)
	for _, advice := range []string{warning, o.MustShell(relayCommand + " -check")} {
		if requireWords(t, advice, "a single deletion"); strings.Contains(advice, "slot.recover=false") {
			t.Errorf("the advice gives up slot recovery:\n%s", advice)
		}
	}

	o.Exec(printed.SQL(t, warning))
	o.relay.Await(t, 0, "a lost replication slot can be recovered again")
	o.Outage(o.DropSlot)
	o.relay.Await(t, 0, "slot recovery complete")
	o.RequireDelivered()
}
