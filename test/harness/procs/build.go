package procs

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// The import paths of the programs.
const (
	RelayPackage  = "github.com/outbox-relay/outbox-relay/cmd/outbox-relay"
	PrunerPackage = "github.com/outbox-relay/outbox-relay/cmd/outbox-pruner"
)

// Build puts a program of this module, built with the given flags, into dir and returns its path. It must be called from
// inside the module, as tests are. go run keeps what it has linked, which go build does not, and has cp run it.
func Build(ctx context.Context, pkg, dir string, flags ...string) (string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", fmt.Errorf("make a folder for %s: %w", pkg, err)
	}
	path := filepath.Join(dir, filepath.Base(pkg))
	args := append([]string{"run", "-exec", "cp"}, flags...)
	if out, err := exec.CommandContext(ctx, "go", append(args, pkg, path)...).CombinedOutput(); err != nil {
		return "", fmt.Errorf("go %s %s: %w\n%s", strings.Join(args, " "), pkg, err, out)
	}
	return path, nil
}
