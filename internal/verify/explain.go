package verify

import (
	"context"
	"errors"
	"maps"
	"slices"
)

// maxExamples is how many ids the report names per topic and verdict.
const maxExamples = 5

var errScanOrder = errors.New("the second scan returned other rows or another order than the first; use a condition without volatile functions, and run it again")

func (a *audit) report(ctx context.Context) (*Report, error) {
	report := &Report{Events: a.located}
	if slices.ContainsFunc(a.verdicts, func(v verdict) bool { return v != matching }) {
		var err error
		if report.Repairs, err = a.explain(ctx); err != nil {
			return nil, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a.topics)) {
		t := a.topics[name]
		t.Exists = len(t.partitions) > 0
		t.Matching = t.Rows - t.Missing - t.Different - t.Stale - t.DeadLettered - t.Undecidable
		t.OrderKnown = t.order == DeclaredOrder
		t.OnlyInKafka = max(0, t.records-t.hits)
		report.add(t.TopicReport)
	}
	if report.Total.DeadLettered > 0 {
		args := []string{"-resend", ResendDeadLetters}
		if a.cfg.OrderBy != "" {
			args = append(args, "-snapshot.order.by", a.cfg.OrderBy)
		}
		report.DeadLetterCommand = commandLine(a.cfg.Command, args...)
	}
	return report, nil
}

// explain counts and names the rows that do not match, and plans their repair.
func (a *audit) explain(ctx context.Context) ([]Repair, error) {
	var plans repairPlans
	err := a.rescan(ctx, func(n int, t *topic, row *Row) {
		v := a.verdicts[n]
		if (v == missing || v == stale) && row.Pending {
			v = pending
		}
		if v == missing || v == different || v == stale {
			plans.add(row)
		}
		if v != matching {
			t.tally(v)
			a.addExample(t, v, row, a.differences[n])
		}
		a.located.setVerdict(n, v)
	})
	if err != nil {
		return nil, err
	}
	return plans.repairs(ctx, a.cfg.Source, a.cfg.Command)
}

// rescan visits the rows again, each with its index into a.verdicts.
func (a *audit) rescan(ctx context.Context, visit func(n int, t *topic, row *Row)) error {
	var scanOrder uint64
	next := 0
	err := a.cfg.Source.Scan(ctx, func(row *Row) error {
		a.count(&a.progress.Rows)
		scanOrder = a.hasher.chain(scanOrder, row.ID)
		t := a.topics[topicName(row)]
		if next == len(a.verdicts) || t == nil {
			return errScanOrder
		}
		visit(next, t, row)
		next++
		return nil
	})
	if err == nil && scanOrder != a.scanOrder {
		return errScanOrder
	}
	return err
}

func (t *topic) tally(v verdict) {
	switch v {
	case missing:
		t.Missing++
	case different:
		t.Different++
	case stale:
		t.Stale++
	case deadLettered:
		t.DeadLettered++
	default:
		t.Undecidable++
		if t.UndecidableReasons == nil {
			t.UndecidableReasons = map[Reason]int{}
		}
		t.UndecidableReasons[verdictNames[v].reason]++
	}
}

// addExample prefers different rows for which Kafka's version was sampled.
func (a *audit) addExample(t *topic, v verdict, row *Row, inKafka digest) {
	if t.named[v] == maxExamples || v == different && inKafka == nil && t.samples > 0 {
		return
	}
	t.named[v]++
	example := Example{ID: string(row.ID), Result: verdictNames[v].result, Reason: verdictNames[v].reason}
	if inKafka != nil && row.Record != nil {
		example.Parts = differingParts(a.hasher.digest(row.Record), inKafka)
	}
	t.Examples = append(t.Examples, example)
}
