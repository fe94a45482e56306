package repair

import (
	"cmp"
	"errors"
	"strings"
)

// Advice is an error in the parts that a report shows separately.
type Advice struct {
	Cause  string
	Repair string // ready to copy; "" if there is none, or if it is Setup
	IsSQL  bool
	Then   string
	Step   SetupStep // that includes Repair
	Setup  *Setup    // the repair is -setup, whose command line only the caller knows
}

// Explain separates an error's cause from its repair. The cause keeps the context that wrapping has added.
func Explain(err error) Advice {
	if setup, ok := errors.AsType[*Setup](err); ok {
		return Advice{Cause: withoutRepair(err, setup, setup.Err), Setup: setup}
	}
	p, ok := errors.AsType[*Problem](err)
	if !ok {
		return Advice{Cause: err.Error()}
	}
	advice := Advice{
		Cause:  withoutRepair(err, p, p.Err),
		Repair: cmp.Or(strings.Join(p.SQL, "; "), strings.Join(p.details().lines, "\n"), p.Start),
		IsSQL:  len(p.SQL) > 0,
		Then:   p.Then,
		Step:   p.details().step,
	}
	if p.Start != "" && advice.Repair != p.Start {
		advice.Then = "start once with " + p.Start
		if p.Then != "" {
			advice.Then += "; then " + p.Then
		}
	}
	return advice
}

// withoutRepair renders err as if it wrapped the cause instead of the problem.
func withoutRepair(err, problem, cause error) string {
	return strings.Replace(err.Error(), problem.Error(), cause.Error(), 1)
}
