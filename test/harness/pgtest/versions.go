package pgtest

import (
	"context"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/shared"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// The oldest and the newest supported version of PostgreSQL.
const (
	OldestMajor = 14
	NewestMajor = 19
)

var newest = shared.Server[*pgserver.Server, pgserver.Config]{
	Name:    "newest PostgreSQL server",
	Timeout: one.Timeout,
	Fetch: func(ctx context.Context, _ pgserver.Config) error {
		return pgserver.Prepare(ctx, pgserver.Config{Major: NewestMajor})
	},
	Start: func(ctx context.Context, config pgserver.Config) (*pgserver.Server, error) {
		config.Major = NewestMajor
		return pgserver.Start(ctx, config)
	},
}

// MajorSince returns the version to test a feature on: the default one if it is at least
// since, otherwise the newest. Tests use it instead of skipping on older servers.
func MajorSince(t testing.TB, since int) int {
	t.Helper()
	if major := Shared(t).Major(); major >= since {
		return major
	}
	return NewestMajor
}

// MajorUntil returns the version to test behavior on that ended with version until: the
// default one, unless it is newer.
func MajorUntil(t testing.TB, until int) int {
	t.Helper()
	return min(Shared(t).Major(), until)
}

// SharedSince returns a shared server of the version that MajorSince chooses.
func SharedSince(t testing.TB, since int) *pgserver.Server {
	t.Helper()
	if server := Shared(t); server.Major() >= since {
		return server
	}
	return newest.Get(t)
}

// UpgradeBinaries returns the installations for both sides of pg_upgrade. See pgserver.FindForUpgrade.
func UpgradeBinaries(t testing.TB, oldMajor, newMajor int) (from, to pgserver.Binaries) {
	t.Helper()
	need.FullSuite(t, "pg_upgrade")
	from, to, err := pgserver.FindForUpgrade(wait.Context(t, 10*time.Minute), oldMajor, newMajor)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("upgrading from %s to %s", from.Dir, to.Dir)
	return from, to
}
