package check

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

// problems turns the verdict's problems into findings, in their order.
func (n *notes) problems(ctx context.Context) {
	var reported []Finding
	for _, p := range n.verdict.Problems {
		var findings []Finding
		for _, f := range n.failures(string(p.Subject), progress.AdviseOrder(ctx, n.Polling, p.Err), n.fallbackRepair(p)) {
			if !slices.ContainsFunc(reported, func(earlier Finding) bool { return repeats(f, earlier) }) {
				findings = append(findings, f)
			}
		}
		reported = append(reported, findings...)
		for _, f := range findings {
			// If the relay would not run anyway, what slot recovery lacks is an error too. The repair of the
			// other problem, such as a dropped publication, may need a recovery.
			if !p.Fails() && (p.Effect != source.Unprotected || n.verdict.Failure() == nil) {
				f.Level, f.Code = Warning, 0
			}
			if p.Subject == source.AboutProgress {
				n.keepRecoveryOff(&f)
			}
			f.Message = n.consequence(p.Effect) + f.Message
			n.add(f)
		}
	}
}

// Unprotected introduces a problem with which the relay delivers, but cannot rely on its progress.
const Unprotected = "the relay would stream, but is not protected against a lost or replaced slot: "

// KeepsPolling introduces a problem with which the relay delivers, but not in the requested mode.
const KeepsPolling = "the relay would keep polling instead of switching to replication: "

// consequence introduces a problem with which the relay would run. Nothing is promised for a relay that would not.
func (n *notes) consequence(effect source.Effect) string {
	switch {
	case effect == source.KeepsPolling:
		return KeepsPolling
	case (effect == source.Untracked || effect == source.Unprotected) && n.verdict.Failure() == nil:
		return Unprotected
	}
	return ""
}

// repeats reports whether two checks have found the same thing, so that its repair is printed only once.
func repeats(f, earlier Finding) bool {
	sameRepair := f.Check != earlier.Check && f.Repair != "" && f.Setup == nil && f.Repair == earlier.Repair
	return sameRepair || f.Message == earlier.Message
}

// fallbackRepair returns the -setup command if the server says that the role is missing.
func (n *notes) fallbackRepair(p source.Problem) string {
	pg, rejected := errors.AsType[*pgconn.PgError](p.Err)
	if rejected && p.Subject == source.AboutConnection && pg.Code == "28000" && pg.Routine == "InitializeSessionUserId" {
		return n.setupCommand() // a role without LOGIN has a repair of its own
	}
	return ""
}
