package check

import (
	"fmt"
	"slices"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/replication/start"
)

// The first error determines the exit code, so the errors must be in the order in which the relay would meet them.

// stopsFirst reports an error in reading the mode, at which the relay exits before it looks at anything else.
// The verdict on a missing slot is withdrawn, because it depends on the progress row.
func (n *notes) stopsFirst(err error) {
	causes := notes{Config: n.Config, side: n.side}
	causes.fail("mode", err)
	n.found = slices.DeleteFunc(n.found, func(f Finding) bool {
		repeated := f.Err != nil && slices.ContainsFunc(causes.found, func(cause Finding) bool { return sameRepair(cause.Err, f.Err) })
		return repeated || f.Code == daemon.Human
	})
	n.found = slices.Insert(n.found, n.firstError(), causes.found...)
}

// moveFirst makes a finding the first error, which determines the exit code.
func (n *notes) moveFirst(which func(Finding) bool) {
	if i := slices.IndexFunc(n.found, which); i >= 0 && first(n.found) != n.found[i].Code {
		f := n.found[i]
		n.found = slices.Delete(n.found, i, i+1)
		n.found = slices.Insert(n.found, n.firstError(), f)
	}
}

// firstError returns its index, or the number of findings if there is none.
func (n *notes) firstError() int {
	if i := slices.IndexFunc(n.found, func(f Finding) bool { return f.Level == Error }); i >= 0 {
		return i
	}
	return len(n.found)
}

// stuckPolling reports a fallback to polling that would not end by itself. The relay would run, so
// these errors come after all that would stop it.
func (n *notes) stuckPolling() {
	for _, p := range n.obstacles {
		n.fail(p.About, fmt.Errorf("the relay would keep polling instead of switching to replication: %w", p.Err))
	}
}

// findObstacles moves the problems that would keep the relay polling to n.obstacles, and returns the others.
func (n *notes) findObstacles(f *start.Facts, problems []start.Problem) (others []start.Problem) {
	if n.Recover {
		for _, err := range daemon.Apart(source.BlocksRecovery(&n.Replication, f)) {
			n.obstacles = append(n.obstacles, start.Problem{About: "publication", Err: err})
		}
	}
	for _, p := range problems {
		switch {
		case slices.ContainsFunc(n.obstacles, func(o start.Problem) bool { return sameRepair(o.Err, p.Err) }):
		case source.BlocksSwitch(p):
			n.obstacles = append(n.obstacles, p)
		default:
			others = append(others, p)
		}
	}
	return others
}

// sameRepair reports whether fixing one error fixes the other.
func sameRepair(a, b error) bool {
	x, y := repair.Explain(a), repair.Explain(b)
	return x.Repair == y.Repair && (x.Repair != "" || x.Cause == y.Cause)
}
