package repair_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

const orderDetail = "Sort the rows"

func adviseOrder(err error) error {
	return repair.AdviseOrder(err, func() string { return orderDetail })
}

func startingWith(options repair.Options) *repair.Procedure {
	return &repair.Procedure{Cause: errBroken, Steps: []repair.Step{repair.StartOnce("To resend", options), repair.Do("Wait")}}
}

func TestOrderAdviceReachesEveryFormOfAProcedure(t *testing.T) {
	t.Parallel()
	procedure := startingWith(repair.With("snapshot.mode", "always"))
	for name, err := range map[string]error{
		"procedure": procedure,
		"problem":   procedure.Problem(),
		"wrapped":   fmt.Errorf("start: %w", procedure.Problem()),
		"joined":    errors.Join(errors.New("another fault"), procedure.Problem()),
	} {
		advised := adviseOrder(err)
		if !errors.Is(advised, errBroken) || strings.Count(advised.Error(), orderDetail) != 1 {
			t.Errorf("%s: the error has become %q", name, advised)
		}
		before, after := repair.Explain(err), repair.Explain(advised)
		if strings.Count(after.Cause, orderDetail) != 1 || after.Repair != before.Repair || after.Then != before.Then {
			t.Errorf("%s: the advice %+v has become %+v", name, before, after)
		}
	}
}

func TestOrderAdviceIsOnlyForUnsortedSnapshots(t *testing.T) {
	t.Parallel()
	for _, err := range []error{
		nil,
		errBroken,
		startingWith(repair.With("slot.create", "true")),
		startingWith(repair.With("snapshot.mode", "always").With("snapshot.order.by", "created_at")),
	} {
		advised := repair.AdviseOrder(err, func() string {
			t.Errorf("the rows were examined for %v", err)
			return ""
		})
		if !errors.Is(err, advised) {
			t.Errorf("%v has become %v", err, advised)
		}
	}
}
