package maven

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"

	"github.com/outbox-relay/outbox-relay/test/harness/cachedir"
)

// Classes returns the flag by which java takes a program's classes from an archive of loaded ones: the program starts in
// less than half the processor time. The first call for these jars on a machine makes the archive: run must start the
// program with the flag that it is given, and end it in order.
func Classes(ctx context.Context, java, jars string, run func(ctx context.Context, flag string) error) (string, error) {
	path, err := filepath.EvalSymlinks(java)
	if err != nil {
		return "", fmt.Errorf("find java: %w", err)
	}
	info, err := os.Stat(path)
	if err != nil {
		return "", fmt.Errorf("find java: %w", err)
	}
	sum := sha256.Sum256(fmt.Append(nil, path, info.ModTime())) // another JVM would not take the archive
	const name = "classes.jsa"
	dir, err := cachedir.Entry(ctx, filepath.Base(jars)+"-classes-"+hex.EncodeToString(sum[:4]), func(ctx context.Context, dir string) error {
		return run(ctx, "-XX:ArchiveClassesAtExit="+filepath.Join(dir, name))
	})
	if err != nil {
		return "", fmt.Errorf("archive the classes of %s: %w", jars, err)
	}
	return "-XX:SharedArchiveFile=" + filepath.Join(dir, name), nil
}
