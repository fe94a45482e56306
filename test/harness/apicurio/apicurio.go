// Package apicurio downloads Apicurio's schema registry for tests.
package apicurio

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"fmt"
	"os/exec"
	"path/filepath"

	"github.com/outbox-relay/outbox-relay/test/harness/cachedir"
	"github.com/outbox-relay/outbox-relay/test/harness/maven"
)

//go:embed pom.xml
var pom []byte

// Fetch returns the registry's program. The first call on a machine downloads it (101 MB).
func Fetch(ctx context.Context) (string, error) {
	sum := sha256.Sum256(pom) // a changed pom is another entry
	dir, err := cachedir.Entry(ctx, "apicurio-"+hex.EncodeToString(sum[:4]), func(ctx context.Context, dir string) error {
		if err := maven.CopyDependencies(ctx, pom, dir); err != nil {
			return err
		}
		archives, err := filepath.Glob(filepath.Join(dir, "*.tar.gz"))
		if err != nil || len(archives) != 1 {
			return fmt.Errorf("%d archives came, %w", len(archives), err)
		}
		if out, err := exec.CommandContext(ctx, "tar", "-xzf", archives[0], "-C", dir).CombinedOutput(); err != nil {
			return fmt.Errorf("unpack %s: %w\n%s", archives[0], err, out)
		}
		return nil
	})
	if err != nil {
		return "", fmt.Errorf("fetch Apicurio's registry: %w", err)
	}
	programs, err := filepath.Glob(filepath.Join(dir, "*-runner.jar"))
	if err != nil || len(programs) != 1 {
		return "", fmt.Errorf("%s holds %d programs, %w", dir, len(programs), err)
	}
	return programs[0], nil
}
