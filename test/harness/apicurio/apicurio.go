// Package apicurio downloads Apicurio's schema registry for tests.
package apicurio

import (
	"bytes"
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/outbox-relay/outbox-relay/test/harness/cachedir"
	"github.com/outbox-relay/outbox-relay/test/harness/maven"
)

//go:embed pom.xml
var pomTemplate []byte

// Release is a version of the registry.
type Release struct {
	// ConfluentPath is where it serves Confluent's API.
	ConfluentPath string
	// ChecksNamespaces reports that it rejects an Avro schema with an invalid namespace.
	ChecksNamespaces bool

	version   string
	program   string // a pattern for the JAR file in its archive
	javaMajor int    // the oldest Java that runs it
}

// Selected returns Apicurio 2, which runs on the Java that Kafka needs, or Apicurio 3 if OUTBOX_TEST_APICURIO3 is set.
func Selected() Release {
	if os.Getenv("OUTBOX_TEST_APICURIO3") != "" {
		return Release{ConfluentPath: "/apis/ccompat/v7", ChecksNamespaces: true, version: "3.3.3", program: "quarkus-run.jar", javaMajor: 21}
	}
	// The path v7 exists only from 2.4 on.
	return Release{ConfluentPath: "/apis/ccompat/v6", version: "2.3.1.Final", program: "*-runner.jar", javaMajor: 11}
}

// Fetch returns the program of the selected release. The first call on a machine downloads it (100 to 160 MB).
func Fetch(ctx context.Context) (string, error) {
	release := Selected()
	pom := bytes.Replace(pomTemplate, []byte("VERSION"), []byte(release.version), 1)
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
	programs, err := filepath.Glob(filepath.Join(dir, release.program))
	if err != nil || len(programs) != 1 {
		return "", fmt.Errorf("%s holds %d programs, %w", dir, len(programs), err)
	}
	return programs[0], nil
}
