package lint_test

import (
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/buildkit/frontend/dockerfile/linter"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"
)

// TestImageBuilds reads the Dockerfile with BuildKit's parser and linter, and runs its build on what .dockerignore lets
// through. The programs run here, and would in an image without libraries.
func TestImageBuilds(t *testing.T) {
	t.Parallel()
	out, src := t.TempDir(), t.TempDir()
	copyContext(t, src)
	values := map[string]string{"VERSION": "v1.2.3", "TARGETOS": "linux", "TARGETARCH": runtime.GOARCH}
	line := regexp.MustCompile(`\$\{(\w+)\}`).ReplaceAllStringFunc(buildCommand(t), func(v string) string { return values[strings.Trim(v, "${}")] })
	build := exec.CommandContext(t.Context(), "sh", "-ec", strings.ReplaceAll(line, "/out/", out+"/"))
	build.Dir = src
	if text, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", line, err, text)
	}
	for _, name := range []string{"LICENSE", "github.com/aws/aws-sdk-go-v2/NOTICE.txt"} {
		if _, err := os.Stat(filepath.Join(out, "licenses", name)); err != nil {
			t.Error(err)
		}
	}
	for _, name := range []string{"outbox-relay", "outbox-pruner"} {
		path := filepath.Join(out, name)
		if version, err := exec.CommandContext(t.Context(), path, "-version").Output(); err != nil || !strings.HasPrefix(string(version), name+" v1.2.3 ") {
			t.Errorf("%s -version: %q, %v", name, version, err)
		}
		if linked, err := exec.CommandContext(t.Context(), "ldd", path).CombinedOutput(); err == nil {
			t.Errorf("%s needs libraries:\n%s", name, linked)
		}
	}
	checkListenAddresses(t, out)
}

// checkListenAddresses checks that the image's programs can be probed from outside, unless a file names another address.
func checkListenAddresses(t *testing.T, dir string) {
	t.Helper()
	for name, address := range map[string]string{"outbox-relay": ":9290", "outbox-pruner": ":9291"} {
		help, err := exec.CommandContext(t.Context(), filepath.Join(dir, name), "-help", "all").Output()
		if err != nil || !strings.Contains(string(help), "-web.listen-address host:port (default "+address+")") {
			t.Errorf("the default of %s is not %s: %v", name, address, err)
		}
	}
	file := filepath.Join(root, "deploy/systemd/outbox.conf")
	options, err := exec.CommandContext(t.Context(), filepath.Join(dir, "outbox-relay"), "-config", file, "-config.print").Output()
	if err != nil || !strings.Contains(string(options), "web.listen-address=127.0.0.1:9290") {
		t.Errorf("the file's address does not apply (%v):\n%s", err, options)
	}
}

// buildCommand joins the commands of the Dockerfile's build stage. A warning of the linter is an error here.
func buildCommand(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "Dockerfile"))
	if err != nil {
		t.Fatal(err)
	}
	tree, err := parser.Parse(bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	lint := linter.New(&linter.Config{Warn: func(rule, _, _, message string, _ []parser.Range) {
		t.Errorf("Dockerfile: %s: %s", rule, message)
	}})
	stages, _, err := instructions.Parse(tree.AST, lint)
	if err != nil {
		t.Fatal(err)
	}
	var commands []string
	for _, c := range stages[0].Commands {
		if declared, ok := c.(*instructions.ArgCommand); ok {
			for _, arg := range declared.Args {
				if strings.HasPrefix(arg.Key, "TARGET") && arg.Value != nil {
					t.Errorf("the default of ARG %s overrides the target platform", arg.Key)
				}
			}
		}
		if run, ok := c.(*instructions.RunCommand); ok && run.CmdLine[0] != "go mod download" {
			commands = append(commands, run.CmdLine[0])
		}
	}
	return strings.Join(commands, "\n")
}

// copyContext copies what the builder would get: all files but those that .dockerignore names.
func copyContext(t *testing.T, to string) {
	t.Helper()
	text, err := os.Open(filepath.Join(root, ".dockerignore"))
	if err != nil {
		t.Fatal(err)
	}
	defer text.Close()
	patterns, err := ignorefile.ReadAll(text)
	if err != nil {
		t.Fatal(err)
	}
	ignored, err := patternmatcher.New(patterns)
	if err != nil {
		t.Fatal(err)
	}
	repository := os.DirFS(root)
	err = fs.WalkDir(repository, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if d.IsDir() && name == ".git" {
			return fs.SkipDir
		}
		if skip, err := ignored.MatchesOrParentMatches(name); err != nil || skip || d.IsDir() {
			return err
		}
		content, err := fs.ReadFile(repository, name)
		if err != nil {
			return err
		}
		if err := os.MkdirAll(filepath.Join(to, filepath.Dir(name)), 0o755); err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(to, name), content, 0o644)
	})
	if err != nil {
		t.Fatal(err)
	}
}
