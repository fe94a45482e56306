package exactlyonce_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/release"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

var jsonEnvelope = []string{"-table.fields.additional.placement=type:envelope", "-value.converter=json"}

// requireEachIDOnce is requireExactlyOnce for values that are not the payload.
func (r *rig) requireEachIDOnce(t *testing.T, p *proctest.Relay) {
	t.Helper()
	r.insert(t, 1)
	rows := r.committed(t)
	must(t, r.consumer.WaitIDs(wait.Context(t, waitTimeout), len(rows)))
	p.Stop(t)
	for i := range rows {
		rows[i].Hash, rows[i].Topic = 0, ""
	}
	must(t, r.judge(t, rows).ExactlyOnce())
}

// An envelope's schema is named after the first aggregate type that the process sees.
func TestEnvelopeNamedAfterAnotherEvent(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		for _, converter := range []string{"json", "avro"} {
			t.Run(converter, func(t *testing.T) {
				t.Parallel()
				r := newRig(t, setup{mode: mode})
				r.args = slices.Concat(r.args, jsonEnvelope, []string{"-route.topic.replacement", r.topic()})
				if converter == "avro" {
					registry := srfake.New()
					t.Cleanup(registry.Close)
					r.args = append(r.args, "-value.converter=avro", "-value.converter.schema.registry.url", registry.URL())
				}
				r.start(t).Stop(t)
				r.db.Exec(t, strings.Replace(r.insertSQL(1), r.name, "other", 1))
				p := r.start(t)
				must(t, r.consumer.WaitIDs(wait.Context(t, waitTimeout), 1))
				r.awaitStored(t, p)
				r.crashAfterCommit(t, p, 20)
				r.requireEachIDOnce(t, r.start(t))
			})
		}
	})
}

// awaitStored waits until a successor would replay none of the events so far.
func (r *rig) awaitStored(t *testing.T, p *proctest.Relay) {
	t.Helper()
	if r.mode == polling {
		r.awaitDone(t, r.version)
	} else {
		r.db.AwaitConfirmed(t, r.name, p.Done())
	}
}

func TestReceiptsOfThePreviousReleaseSuppressDuplicates(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		for _, version := range []release.Version{release.Third, release.Fourth} {
			for name, args := range map[string][]string{"plain": nil, "envelope": jsonEnvelope} {
				t.Run(string(version)+"/"+name, func(t *testing.T) {
					t.Parallel()
					previous := release.Relay(t, version)
					r := newRig(t, setup{manual: true, mode: mode})
					r.args = append(r.args, args...)
					old := proctest.Launch(t, procs.Config{Path: previous, Args: append(r.args, "-slot.create")}).Streaming(t)
					old.Await(t, 0, acquiredMessage)
					r.crashAfterCommit(t, old, 20)

					p := r.start(t)
					awaitMetric(t, p, deduplicatedMetric, 20)
					r.requireEachIDOnce(t, p)
				})
			}
		}
	})
}

// The upgrade corrects the namespace of such an envelope, and so changes its schema's id.
func TestReceiptsOfAnAvroEnvelopeWithoutTopicPrefixSurviveTheUpgrade(t *testing.T) {
	t.Parallel()
	previous := release.Relay(t, release.Eleventh)
	registry := srfake.New()
	t.Cleanup(registry.Close)
	r := newRig(t, setup{manual: true, mode: polling})
	r.args = append(r.args, "-table.fields.additional.placement=type:envelope", "-value.converter=avro", "-value.converter.schema.registry.url", registry.URL())
	old := proctest.Launch(t, procs.Config{Path: previous, Args: r.args}).Streaming(t)
	old.Await(t, 0, acquiredMessage)
	r.crashAfterCommit(t, old, 20)

	p := r.start(t)
	awaitMetric(t, p, deduplicatedMetric, 20)
	r.requireEachIDOnce(t, p)
}
