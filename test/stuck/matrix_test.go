package stuck_test

import "testing"

type cell struct {
	fault    *fault
	incident *incident
}

// exception is where the manual promises less for one cell. The zero value demands every guarantee.
type exception struct {
	// waiting selects the events of the healthy topic that wait until the fault ends.
	waiting func(*rig) span
	// overtaken selects the events that arrive after newer ones. The relay then sends those newer ones again.
	overtaken func(*rig) span
	// exit is a part of the error with which a relay may exit with code 3. The test then starts it again.
	exit string
}

var exceptions = map[cell]exception{
	// docs/design/exceptions.md: rows that bypassed the stream follow newer events. To find them, the relay needs acknowledgements.
	{missingTopic, tableUnpublished}:     {overtaken: whileUnpublished, waiting: whileUnpublished},
	{unreachableKafka, tableUnpublished}: {overtaken: whileUnpublished},
	// docs/design/takeover.md: the recovery of the new table waits for the events of the dropped one, which only the slot has.
	{missingTopic, outboxRecreated}:     {exit: "unsent events of a dropped table", waiting: sinceUnpublished},
	{unreachableKafka, outboxRecreated}: {exit: "unsent events of a dropped table"},
}

func whileUnpublished(r *rig) span { return r.unpublished }
func sinceUnpublished(r *rig) span { return since(r.unpublished.after) }

func TestIncidentDuringAStandingFault(t *testing.T) {
	var cells []cell
	for _, fault := range faults {
		for _, incident := range incidents {
			cells = append(cells, cell{fault, incident})
		}
	}
	paths := startKafka(t, len(cells))
	for i, c := range cells {
		t.Run(c.fault.name+","+c.incident.name, func(t *testing.T) {
			t.Parallel()
			c.run(newRig(t, c, paths[i]))
		})
	}
}

func (c cell) run(r *rig) {
	var standing span
	standing.after = r.writer.pause(func() { c.fault.begin(r) })
	r.writer.addType(r.AggregateType(blocked))
	r.awaitWrites()
	r.awaitOneSender()

	c.incident.cause(r)
	r.awaitWrites()
	if c.fault.sparesHealthyTopic {
		r.requireHealthyTopicFlows()
	}
	r.awaitOneSender()

	standing.until = r.writer.version()
	stuck := r.requireStuck(c.fault, standing)
	c.fault.end(r)
	r.catchUpAndStop()
	r.requireDelivered()
	r.requireOneProducerEach(stuck)
}
