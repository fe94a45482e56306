package deploy_test

import (
	"debug/buildinfo"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.yaml.in/yaml/v3"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

// runIn runs a command that may compile for minutes, and returns its trimmed output.
func runIn(t *testing.T, dir string, env []string, command ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", command, err, out)
	}
	return strings.TrimSpace(string(out))
}

// relayOneEvent sets up a database and relays an event, using only the program in dir.
func relayOneEvent(t *testing.T, dir string) {
	t.Helper()
	const topic = "outbox.event.Order"
	program := filepath.Join(dir, "outbox-relay")
	db := pgtest.NewDB(t)
	db.Exec(t, runIn(t, dir, nil, program, "-print-ddl"))
	bootstrap, _ := kafkatest.NewFake(t, 1, []string{topic})
	options := []string{"-database.url", db.DSN, "-slot.name", db.Name, "-bootstrap.servers", bootstrap}
	runIn(t, dir, nil, append([]string{program, "-setup"}, options...)...)
	relay := proctest.Launch(t, procs.Config{Path: program, Args: options}).Streaming(t)
	db.Exec(t, `INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload) VALUES (gen_random_uuid(), 'Order', '7', 'Placed', '{}')`)
	records := kafkatest.Read(t, strings.Split(bootstrap, ","), func(all []*kgo.Record) bool { return len(all) > 0 }, topic)
	if got := records[0]; string(got.Key) != "7" || string(got.Value) != "{}" {
		t.Errorf("got key %q and value %q", got.Key, got.Value)
	}
	relay.Stop(t)
}

func TestReleaseArchiveRelaysAnEvent(t *testing.T) {
	t.Parallel()
	need.FullSuite(t, "make")
	dist, unpacked := t.TempDir(), t.TempDir()
	version := runIn(t, root, nil, "bash", "deploy/packaging/version.sh")
	runIn(t, root, nil, "make", "dist", "DIST="+dist, "PACKAGES=", "PLATFORMS="+runtime.GOOS+"/"+runtime.GOARCH)
	runIn(t, dist, nil, "sha256sum", "--check", "SHA256SUMS")
	top := "outbox-relay_" + version + "_" + runtime.GOOS + "_" + runtime.GOARCH
	runIn(t, unpacked, nil, "tar", "-xf", filepath.Join(dist, top+".tar.gz"))
	if entries := runIn(t, unpacked, nil, "ls", "-A"); entries != top {
		t.Fatalf("the archive unpacks to %q, want only %s", entries, top)
	}
	unpacked = filepath.Join(unpacked, top)

	for _, path := range []string{"README.md", "docs", "deploy"} {
		runIn(t, root, nil, "diff", "-r", path, filepath.Join(unpacked, path))
	}
	for _, name := range []string{"outbox-relay", "outbox-pruner"} {
		if got := runIn(t, unpacked, nil, "./"+name, "-version"); !strings.HasPrefix(got, name+" "+version+" ") {
			t.Errorf("-version prints %q, want %s", got, version)
		}
		if page := runIn(t, unpacked, nil, "gzip", "-dc", "man/"+name+".8.gz"); !strings.Contains(page, ".TH ") {
			t.Errorf("%s has no man page", name)
		}
		runIn(t, unpacked, nil, "bash", "-ec", "source completions/"+name+".bash; complete -p "+name)
		checkLicenses(t, unpacked, name)
	}
	checkPackageSources(t, unpacked)
	relayOneEvent(t, unpacked)
}

// checkLicenses checks that the archive has the license and any notice of each module that a program links.
func checkLicenses(t *testing.T, unpacked, program string) {
	t.Helper()
	info, err := buildinfo.ReadFile(filepath.Join(unpacked, program))
	if err != nil || len(info.Deps) == 0 {
		t.Fatalf("read the modules of %s: %v", program, err)
	}
	for _, module := range info.Deps {
		wanted := []string{"[LC][IiO][CcP]*"} // LICENSE, License or COPYING
		if module.Path == "github.com/prometheus/client_golang" {
			wanted = append(wanted, "NOTICE")
		}
		for _, pattern := range wanted {
			if found, err := filepath.Glob(filepath.Join(unpacked, "licenses", module.Path, pattern)); len(found) == 0 {
				t.Errorf("the archive has no %s of %s (%v)", pattern, module.Path, err)
			}
		}
	}
}

// checkPackageSources checks that the archive has every file that the packages take from it.
func checkPackageSources(t *testing.T, unpacked string) {
	t.Helper()
	var config struct{ Contents []struct{ Src string } }
	if err := yaml.Unmarshal([]byte(read(t, "deploy/packaging/nfpm.yaml")), &config); err != nil {
		t.Fatal(err)
	}
	for _, entry := range config.Contents {
		if found, err := filepath.Glob(filepath.Join(unpacked, entry.Src)); len(found) == 0 {
			t.Errorf("the archive has no %s (%v)", entry.Src, err)
		}
	}
}

// The module's URL is redirected to a copy of the committed history.
func TestGoInstallRelaysAnEvent(t *testing.T) {
	t.Parallel()
	need.History(t, "HEAD")
	const module = "github.com/outbox-relay/outbox-relay"
	origin, bin := t.TempDir(), t.TempDir()
	runIn(t, origin, nil, "git", "init", "--bare", "--initial-branch=main")
	runIn(t, origin, nil, "git", "fetch", "--no-tags", runIn(t, root, nil, "git", "rev-parse", "--show-toplevel"), "HEAD:main")
	runIn(t, origin, nil, "git", "tag", "--no-sign", "v1.2.3", "main")
	downloads := filepath.Join(runIn(t, root, nil, "go", "env", "GOMODCACHE"), "cache", "download")
	runIn(t, bin, []string{
		"GIT_ALLOW_PROTOCOL=file",
		"GIT_CONFIG_COUNT=1",
		"GIT_CONFIG_KEY_0=url.file://" + origin + ".insteadOf",
		"GIT_CONFIG_VALUE_0=https://" + module,
		"GONOPROXY=" + module,
		"GOPROXY=file://" + downloads, // the dependencies that this checkout was built with
		"GOSUMDB=off",
		"GOMODCACHE=" + t.TempDir(),
		"GOBIN=" + bin,
	}, "go", "install", "-trimpath", "-modcacherw", procs.RelayPackage+"@v1.2.3")

	if got := runIn(t, bin, nil, "./outbox-relay", "-version"); !slices.Contains(strings.Fields(got), "1.2.3") {
		t.Errorf("-version prints %q, want 1.2.3", got)
	}
	relayOneEvent(t, bin)
}

func TestVersionsAgree(t *testing.T) {
	t.Parallel()
	need.History(t, "HEAD")
	var chart struct {
		Version    string
		AppVersion string `yaml:"appVersion"`
	}
	if err := yaml.Unmarshal([]byte(read(t, "deploy/helm/outbox-relay/Chart.yaml")), &chart); err != nil {
		t.Fatal(err)
	}
	built := runIn(t, root, nil, "bash", "deploy/packaging/version.sh")
	if chart.Version != chart.AppVersion || !strings.HasPrefix(built, chart.Version) {
		t.Errorf("the chart has %+v, and the programs have %s", chart, built)
	}
	changelog := read(t, "CHANGELOG.md")
	want := "## " + chart.Version
	if strings.HasSuffix(chart.Version, "-dev") {
		want = "## Unreleased"
	}
	if got := regexp.MustCompile(`(?m)^## \S+`).FindString(changelog); got != want {
		t.Errorf("the changelog starts with %q, want %q", got, want)
	}
	for _, heading := range regexp.MustCompile(`(?m)^## (\d+\.\d+\.\S+)`).FindAllStringSubmatch(changelog, -1) {
		if runIn(t, root, nil, "git", "tag", "--list", "v"+heading[1]) == "" {
			t.Errorf("the changelog has version %s, which has no tag", heading[1])
		}
	}
}

func TestWorkflowsUseCurrentGoAndCacheablePaths(t *testing.T) {
	t.Parallel()
	minor := regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindStringSubmatch(read(t, "go.mod"))[1]
	files, err := os.ReadDir(filepath.Join(root, ".github/workflows"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text := read(t, ".github/workflows/"+file.Name())
		if strings.Count(text, "actions/setup-go") != strings.Count(text, `go-version: "`+minor+`.x"`) {
			t.Errorf("%s must install the latest patch release of Go %s", file.Name(), minor)
		}
		if strings.Contains(text, "/../") {
			t.Errorf("%s has a path with .., which actions/cache rejects", file.Name())
		}
	}
}
