package release

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/outbox-relay/outbox-relay/test/harness/cachedir"
)

// BuildRelay is Relay for programs that are not tests.
func BuildRelay(ctx context.Context, version Version) (string, error) {
	dir, err := cachedir.Entry(ctx, "release-"+string(version), version.build)
	if err != nil {
		return "", fmt.Errorf("build release %s: %w", version, err)
	}
	return filepath.Join(dir, "bin", "outbox-relay"), nil
}
