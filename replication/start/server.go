package start

import (
	"cmp"
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/visibility"
)

const (
	oldestMajor   = 14 // the first version of PostgreSQL that is supported
	newestMajor   = 19 // the last that was tested
	standbyMajor  = 16 // the first whose standbys decode
	failoverMajor = 17 // the first whose standbys keep copies of slots
)

// Newer reports that the server is newer than any version that was tested.
func (f *Facts) Newer() bool { return f.Major() > newestMajor }

// KeepsCopies reports whether standbys of the server can keep a copy of a slot.
func (f *Facts) KeepsCopies() bool { return f.Major() >= failoverMajor }

func (j *judge) server() {
	major := j.Major()
	if major < oldestMajor {
		j.note("version", true, errclass.Configuration.Problem("unsupported", "the server is PostgreSQL %s; %d and later are supported", j.Version, oldestMajor))
	}
	if j.cfg.Failover && !j.KeepsCopies() {
		j.note("version", false, errclass.Configuration.Problem("unsupported", "slot.failover has no effect: PostgreSQL %s has no failover slots; they require version %d or later", j.Version, failoverMajor))
	}
	switch {
	case !j.Standby:
	case major < standbyMajor:
		j.note("standby", true, errclass.Configuration.Problem(repair.ReasonStandby, "target_session_attrs selects a standby, but PostgreSQL %s does not support logical decoding on standbys; use the primary, or version %d or later", j.Version, standbyMajor))
	case j.Slot != nil && j.Slot.Synced:
		j.note("standby", true, errclass.Transient.Problem(repair.ReasonStandby, "replication slot %q is synchronized from the primary and cannot be read before a promotion", j.cfg.Slot))
	}
	j.note("replication", true, j.moreSenders())
	j.note("wal_level", true, j.checkWALLevel())
	j.note(aboutSynchronousStandbys, true, j.checkSynchronousStandbys())
}

const aboutSynchronousStandbys = "synchronous_standby_names"

// checkSynchronousStandbys returns an error if PostgreSQL could count the stream as a synchronous standby.
// A standby server ignores the setting, and InitialOnly never streams.
func (j *judge) checkSynchronousStandbys() error {
	if j.Standby || j.cfg.Snapshot == InitialOnly {
		return nil
	}
	return visibility.Standbys(j.Settings["synchronous_standby_names"]).Refusal(j.cfg.ApplicationName)
}

// EffectiveWALLevel returns the level at which WAL is being written. Since PostgreSQL 19,
// it is logical at wal_level = replica too, while the primary has a valid logical slot.
func (f *Facts) EffectiveWALLevel() string {
	return cmp.Or(f.Settings["effective_wal_level"], f.Settings["wal_level"])
}

// checkWALLevel returns an error if the server cannot decode, even after a slot is created.
func (f *Facts) checkWALLevel() error {
	level := f.EffectiveWALLevel()
	_, onDemand := f.Settings["effective_wal_level"]
	if level == "logical" || onDemand && level == "replica" && !f.Standby {
		return nil
	}
	cause := errclass.Configuration.Problem("object_state", "wal_level is %s; logical decoding needs logical", level)
	restart := restartServer
	if onDemand && f.Standby {
		cause = errclass.Configuration.Problem("object_state", "effective_wal_level is %s, and a standby cannot raise it; change it on the primary", level)
		restart = "Restart the primary, which disconnects all of its clients"
	}
	procedure := repair.Procedure{
		Cause: cause,
		Steps: []repair.Step{
			repair.Run("On a managed service, enable logical replication in its settings. Otherwise", "ALTER SYSTEM SET wal_level = 'logical'"),
			repair.Do(restart),
		},
		Link: serverSettingsGuide,
	}
	return procedure.Problem()
}

const (
	restartServer       = "Restart the server, which disconnects all of its clients"
	serverSettingsGuide = "docs/postgresql.md#settings-of-the-server"
)

// raiseLimit advises a higher max_wal_senders or max_replication_slots.
func raiseLimit(cause error, setting string, value int, details ...string) *repair.Procedure {
	return &repair.Procedure{
		Cause:   cause,
		Details: details,
		Steps: []repair.Step{
			repair.Run("Give the server's standbys the same value first. To raise the limit", fmt.Sprintf("ALTER SYSTEM SET %s = %d", setting, value)),
			repair.Do(restartServer),
		},
		Link: serverSettingsGuide,
	}
}

// findIdleWalsenders may spare the operator a restart. It has no statement, because a program would
// execute that as the repair, and only the operator knows which connections are abandoned.
var findIdleWalsenders = repair.Do("First look for idle walsenders, which a proxy can leave behind: as an administrator, query pg_stat_activity for " +
	"backend_type = 'walsender' AND state = 'idle'. End the abandoned ones with pg_terminate_backend(pid), and continue only if too few are free")
