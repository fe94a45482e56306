package proctest

import (
	"context"
	"fmt"
	"io/fs"
	"os/exec"
	"path/filepath"
	"strings"
)

// dependOnSources makes go test discard a cached result when any file of the module changes. Its cache knows the
// directories that a test has opened, but not what a go build in a child process has read.
func dependOnSources(ctx context.Context) error {
	goMod, err := exec.CommandContext(ctx, "go", "env", "GOMOD").Output()
	if err != nil {
		return fmt.Errorf("find the module: %w", err)
	}
	return filepath.WalkDir(filepath.Dir(strings.TrimSpace(string(goMod))), func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || (entry.IsDir() && entry.Name() == ".git") { // the build cannot use an unreadable directory either
			return fs.SkipDir
		}
		return nil
	})
}
