package kafkaserver

import (
	"bytes"
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"fmt"
	"os/exec"

	"github.com/outbox-relay/outbox-relay/test/harness/cachedir"
	"github.com/outbox-relay/outbox-relay/test/harness/maven"
)

//go:embed pom.xml
var pom []byte

//go:embed older.xml
var olderPom []byte

// Errors that tell which tool the machine lacks.
var (
	ErrNoJava  = fmt.Errorf("java: %w; install Debian's package default-jre-headless (Java 17 or later)", exec.ErrNotFound)
	ErrNoMaven = maven.ErrNotFound
)

// Fetch returns the folder with the broker's jars. The first call on a machine downloads them (92 files, 54 MB) from
// Maven Central into the cache; programs that run at the same time wait for one download.
func Fetch(ctx context.Context) (string, error) { return fetch(ctx, pom) }

func fetchOlder(ctx context.Context, version string) (string, error) {
	return fetch(ctx, bytes.ReplaceAll(olderPom, []byte("${kafka}"), []byte(version)))
}

func fetch(ctx context.Context, pom []byte) (string, error) {
	sum := sha256.Sum256(pom) // a changed pom is another entry
	dir, err := cachedir.Entry(ctx, "kafka-"+hex.EncodeToString(sum[:4]), func(ctx context.Context, dir string) error {
		return maven.CopyDependencies(ctx, pom, dir)
	})
	if err != nil {
		return "", fmt.Errorf("fetch Apache Kafka: %w", err)
	}
	return dir, nil
}
