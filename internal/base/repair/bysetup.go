package repair

import (
	"errors"
	"strings"
)

// BySetup rewords an error, which may join several, so that one request for the setup replaces all statements that the setup
// executes too. The other repairs stay as they are.
//
// The result wraps err, so it has the same class and reason. Its first Problem is that request, without SQL.
func BySetup(err error) error {
	faults := setupFaults(err)
	if len(faults) == 0 {
		return err
	}
	last := faults[len(faults)-1]
	setup := &Setup{Err: &reworded{text: last.setup.Err.Error(), original: err}, Replaces: last.setup.Replaces}
	for _, fault := range faults {
		if fault.setup.Position != "" {
			setup.Position, setup.Recover = fault.setup.Position, fault.setup.Recover
		}
	}
	text := err.Error()
	for _, fault := range faults[:len(faults)-1] {
		text = strings.Replace(text, fault.text, fault.setup.Err.Error(), 1)
	}
	text = strings.Replace(text, last.text, setup.Error(), 1)
	return &reworded{text: text, original: &Problem{Err: setup}}
}

// setupFault is a part of an error that the setup repairs.
type setupFault struct {
	text  string // with the original repair
	setup *Setup
}

// setupFaults returns those parts in the order in which they are printed.
func setupFaults(err error) (faults []setupFault) {
	switch e := err.(type) {
	case nil:
		return nil
	case *Setup:
		return []setupFault{{text: e.Error(), setup: e}}
	case *Problem:
		if e.step != NotBySetup {
			return []setupFault{{text: e.Error(), setup: &Setup{Err: causeWithRisk(e), Replaces: e.step}}}
		}
	case interface{ Unwrap() []error }:
		for _, part := range e.Unwrap() {
			faults = append(faults, setupFaults(part)...)
		}
		return faults
	}
	return setupFaults(errors.Unwrap(err))
}

// causeWithRisk keeps one sentence of a procedure, for a writer whose deletions the relay has not noticed.
func causeWithRisk(p *Problem) error {
	procedure := p.procedure()
	if procedure == nil {
		return p.Err
	}
	return errors.New(procedure.Cause.Error() + ". Until that is repaired, each new event is lost if its writer deletes the row")
}
