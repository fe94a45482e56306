package patroni

import (
	"context"
	_ "embed"
	"fmt"
	"os/exec"
	"path/filepath"

	"github.com/outbox-relay/outbox-relay/test/harness/cachedir"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
)

const (
	// version must be 4.1.4 or later, which replaces an invalidated permanent slot.
	version = "4.1.6"

	postgresMajor = 18
	// oldestMajor is the first version with failover slots.
	oldestMajor = 17
)

//go:embed install.sh
var installScript string

// programs are the paths of what a cluster runs.
type programs struct {
	etcd     string
	python   string // has the module patroni
	postgres pgserver.Binaries
}

// findPrograms returns the programs from the cache, and installs them there if needed.
func findPrograms(ctx context.Context) (programs, error) {
	postgres, err := pgserver.FindComplete(ctx, postgresMajor)
	if err != nil {
		return programs{}, err
	}
	if postgres.Major < oldestMajor {
		return programs{}, fmt.Errorf("PostgreSQL %d has no failover slots; install postgresql-%d, or put micromamba on the PATH", postgres.Major, postgresMajor)
	}
	dir, err := cachedir.Entry(ctx, "patroni-"+version, func(ctx context.Context, dir string) error {
		cmd := exec.CommandContext(ctx, "bash", "-c", installScript, "install.sh", version)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("install Patroni and etcd: %w\n%s", err, out)
		}
		return nil
	})
	return programs{etcd: filepath.Join(dir, "etcd"), python: filepath.Join(dir, "venv", "bin", "python"), postgres: postgres}, err
}
