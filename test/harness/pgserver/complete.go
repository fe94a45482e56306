package pgserver

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/outbox-relay/outbox-relay/test/harness/cachedir"
)

// newestOnCondaForge stands in for newer versions, which conda-forge does not have yet.
const newestOnCondaForge = 18

// FindComplete returns an installation that has pg_upgrade and pg_dump, which the embedded
// binaries lack. It prefers the given major version: an installed one, or conda-forge's build if
// micromamba is on the PATH. Otherwise it returns the newest installed version.
func FindComplete(ctx context.Context, major int) (Binaries, error) {
	complete := installedComplete()
	if i := slices.IndexFunc(complete, func(b Binaries) bool { return b.Major == major }); i >= 0 {
		return complete[i], nil
	}
	if micromamba, err := exec.LookPath("micromamba"); err == nil {
		return fromCondaForge(ctx, micromamba, major)
	}
	if len(complete) == 0 {
		return Binaries{}, fmt.Errorf("no installation has pg_upgrade: %w", ErrNotFound)
	}
	return complete[0], nil
}

// FindForUpgrade is FindComplete for both sides of pg_upgrade, which it takes from one source. Another source's newer
// major version can be an older maintenance release, which rejects parts of the old server's dump.
func FindForUpgrade(ctx context.Context, oldMajor, newMajor int) (from, to Binaries, err error) {
	isInstalled := func(major int) bool {
		return slices.ContainsFunc(installedComplete(), func(b Binaries) bool { return b.Major == major })
	}
	bothInstalled := isInstalled(oldMajor) && isInstalled(newMajor)
	find := FindComplete
	if micromamba, err := exec.LookPath("micromamba"); err == nil && !bothInstalled {
		find = func(ctx context.Context, major int) (Binaries, error) { return fromCondaForge(ctx, micromamba, major) }
	}
	if from, err = find(ctx, oldMajor); err != nil {
		return Binaries{}, Binaries{}, err
	}
	to, err = find(ctx, newMajor)
	return from, to, err
}

func installedComplete() []Binaries {
	return slices.DeleteFunc(installed(), func(b Binaries) bool {
		_, err := os.Stat(filepath.Join(b.Dir, "pg_upgrade"))
		return err != nil
	})
}

func fromCondaForge(ctx context.Context, micromamba string, major int) (Binaries, error) {
	root, err := cachedir.Root()
	if err != nil {
		return Binaries{}, err
	}
	major = min(major, newestOnCondaForge)
	name := fmt.Sprintf("conda-forge-postgresql-%d", major)
	dir, err := cachedir.Entry(ctx, name, func(ctx context.Context, dir string) error {
		// The path of the time zone files is compiled in, so it must be the entry's final one.
		out, err := exec.CommandContext(ctx, micromamba, "create", "--quiet", "--yes",
			"--prefix", filepath.Join(dir, "env"), "--relocate-prefix", filepath.Join(root, name, "env"),
			"--override-channels", "--channel", "conda-forge", fmt.Sprintf("postgresql=%d", major)).CombinedOutput()
		if err != nil {
			return fmt.Errorf("install PostgreSQL %d from conda-forge: %w\n%s", major, err, out)
		}
		return nil
	})
	if err != nil {
		return Binaries{}, err
	}
	return probe(ctx, filepath.Join(dir, "env", "bin"))
}
