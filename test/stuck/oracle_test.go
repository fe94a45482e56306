package stuck_test

import (
	"context"
	"fmt"
	"slices"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
)

func (r *rig) committed(wanted func(judge.Committed) bool) []judge.Committed {
	r.t.Helper()
	return slices.DeleteFunc(r.Committed(), func(event judge.Committed) bool { return !wanted(event) })
}

// excepted evaluates a part of the cell's exception, which may be nil.
func (r *rig) excepted(selectEvents func(*rig) span) span {
	if selectEvents == nil {
		return span{}
	}
	return selectEvents(r)
}

func (r *rig) awaitArrival(what string, events []judge.Committed) {
	r.t.Helper()
	r.await(what, func(context.Context) error {
		if missing := r.Consumer.Missing(events); len(missing) > 0 {
			return fmt.Errorf("%d of %d events are missing, such as %+v", len(missing), len(events), missing[0])
		}
		return nil
	})
}

func (r *rig) requireHealthyTopicFlows() {
	r.t.Helper()
	waiting := r.excepted(r.except.waiting)
	due := r.committed(func(event judge.Committed) bool { return event.Topic == r.Topic(healthy) && !waiting.has(event) })
	r.awaitArrival("the healthy topic flows during the fault", due)
}

// requireStuck returns the events that the fault holds back. If one has arrived, the fault has no effect or an exception is outdated.
func (r *rig) requireStuck(f *fault, standing span) []judge.Committed {
	r.t.Helper()
	waiting := r.excepted(r.except.waiting)
	stuck := r.committed(func(event judge.Committed) bool {
		return standing.has(event) && (event.Topic == r.Topic(blocked) || !f.sparesHealthyTopic || waiting.has(event))
	})
	if arrived := len(stuck) - len(r.Consumer.Missing(stuck)); arrived > 0 || len(stuck) == 0 {
		r.t.Fatalf("%d events should be stuck, and %d of them have arrived", len(stuck), arrived)
	}
	return stuck
}

// catchUpAndStop requires a return to streaming while the application writes. Afterwards, the consumer has every record that will ever arrive.
func (r *rig) catchUpAndStop() {
	r.t.Helper()
	r.awaitArrival("the stuck events arrive", r.Committed())
	r.awaitStream()
	r.awaitWrites()
	r.writer.stop()
	r.awaitArrival("the last events arrive", r.Committed())
	leader, standby := r.awaitStream()
	standby.Stop(r.t)
	leader.Stop(r.t)
	if err := r.Consumer.ReadAll(r.Context()); err != nil {
		r.t.Fatal(err)
	}
}

// requireDelivered demands every event unchanged and in order, and each key's newest event as its last record.
func (r *rig) requireDelivered() {
	r.t.Helper()
	committed, records := r.Committed(), r.Consumer.Records()
	report := judge.Judge(committed, records)
	if r.except.overtaken != nil && len(report.Inversions) == 0 {
		r.t.Error("no event was overtaken, so the cell's exception is outdated")
	}
	overtaken := r.excepted(r.except.overtaken)
	report.Inversions = slices.DeleteFunc(report.Inversions, func(i judge.Inversion) bool {
		return overtaken.has(i.Earlier) && !overtaken.has(i.Later)
	})
	if err := report.AtLeastOnce(); err != nil {
		r.t.Error(err)
	}
	if stale := judge.StaleKeys(committed, records); len(stale) > 0 {
		r.t.Errorf("these keys do not end on their newest event: %q", stale)
	}
}

// requireOneProducerEach takes Kafka's word for who has sent the stuck events: two relays never share a producer id.
func (r *rig) requireOneProducerEach(stuck []judge.Committed) {
	r.t.Helper()
	var resent span
	if r.except.overtaken != nil {
		resent = since(r.except.overtaken(r).until)
	}
	producers := r.producers()
	for _, event := range stuck {
		if ids := producers[event.ID]; len(ids) != 1 && !resent.has(event) {
			r.t.Fatalf("the producers %v have sent the stuck event %+v, want one", ids, event)
		}
	}
}
