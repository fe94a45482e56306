package debezium

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"

	"github.com/outbox-relay/outbox-relay/test/harness/cachedir"
	"github.com/outbox-relay/outbox-relay/test/harness/maven"
)

//go:embed pom.xml
var pom []byte

// Version is that of Debezium.
func Version() string {
	_, rest, _ := strings.Cut(string(pom), "<debezium.version>")
	version, _, _ := strings.Cut(rest, ".Final<")
	return version
}

// Fetch returns the folder with the jars of Connect and Debezium. The first call on a machine downloads them (69 files,
// 38 MB) from Maven Central into the cache of the test servers; programs that run at the same time wait for one
// download.
func Fetch(ctx context.Context) (string, error) { return fetch(ctx, pom) }

// OldVersion is the release of Debezium that Config.Old selects. It stands for the many deployments that predate the
// context headers.
const OldVersion = "2.7.4"

// oldConnectVersion is a release of Kafka Connect that OldVersion supports.
const oldConnectVersion = "3.7.2"

// FetchOld is Fetch for OldVersion.
func FetchOld(ctx context.Context) (string, error) {
	old := withProperty(pom, "debezium.version", OldVersion+".Final")
	return fetch(ctx, withProperty(old, "kafka.version", oldConnectVersion))
}

func withProperty(pom []byte, name, value string) []byte {
	tag := "<" + name + ">"
	return regexp.MustCompile(regexp.QuoteMeta(tag)+"[^<]*").ReplaceAllLiteral(pom, []byte(tag+value))
}

func fetch(ctx context.Context, pom []byte) (string, error) {
	sum := sha256.Sum256(pom) // a changed pom is another entry
	dir, err := cachedir.Entry(ctx, "debezium-"+hex.EncodeToString(sum[:4]), func(ctx context.Context, dir string) error {
		return maven.CopyDependencies(ctx, pom, dir)
	})
	if err != nil {
		return "", fmt.Errorf("fetch Debezium: %w", err)
	}
	return dir, nil
}
