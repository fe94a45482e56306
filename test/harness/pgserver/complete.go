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
	complete := slices.DeleteFunc(installed(), func(b Binaries) bool {
		_, err := os.Stat(filepath.Join(b.Dir, "pg_upgrade"))
		return err != nil
	})
	if i := slices.IndexFunc(complete, func(b Binaries) bool { return b.Major == major }); i >= 0 {
		return complete[i], nil
	}
	if micromamba, err := exec.LookPath("micromamba"); err == nil {
		return fromCondaForge(ctx, micromamba, min(major, newestOnCondaForge))
	}
	if len(complete) == 0 {
		return Binaries{}, fmt.Errorf("no installation has pg_upgrade: %w", ErrNotFound)
	}
	return complete[0], nil
}

func fromCondaForge(ctx context.Context, micromamba string, major int) (Binaries, error) {
	root, err := cachedir.Root()
	if err != nil {
		return Binaries{}, err
	}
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
