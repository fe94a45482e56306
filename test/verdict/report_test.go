package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/outbox-relay/outbox-relay/test/harness/need"
)

func TestVerdictNamesEachFailure(t *testing.T) {
	need.FullSuite(t, "the compiler")
	source := func(body string) *fstest.MapFile {
		return &fstest.MapFile{Data: []byte(`package p; import "testing"; ` + body)}
	}
	t.Chdir(t.TempDir())
	if err := os.CopyFS(".", fstest.MapFS{
		"go.mod":         {Data: []byte("module " + module)},
		"good/p_test.go": source(`func TestA(t *testing.T) { t.Log("noise") }; func TestB(t *testing.T) { t.Skip() }`),
		"bad/p_test.go": source(`func TestA(t *testing.T) {
			t.Run("it's (1)", func(t *testing.T) { t.Error("the cause") })
			t.Run("other", func(*testing.T) {})
		}`),
		"crash/p_test.go":  source(`func TestA(*testing.T) { go panic("the crash"); select {} }`),
		"hang/p_test.go":   source(`func TestA(*testing.T) { panic("not selected") }; func TestHangs(*testing.T) { select {} }`),
		"broken/p_test.go": source(`func TestA(*testing.T) { absent() }`),
	}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args    string
		passes  bool
		shows   string
		verdict string
	}{
		{"./good", true, "ok ", "1 passed, 0 failed, 1 skipped"},
		{"./good -run=Nothing", false, "no tests to run", "0 passed, 0 failed, 0 skipped"},
		{"./bad ./good", false, "the cause", "2 passed, 1 failed, 1 skipped"},
		{"./crash", false, "the crash", "0 passed, 1 failed, 0 skipped"},
		{"./hang -timeout 100ms -skip=TestA", false, "timed out after 100ms", "0 passed, 1 failed, 0 skipped"},
		{"./broken", false, "undefined: absent", "0 passed, 1 failed, 0 skipped"},
		{"./good -count=x", false, "exit status 2", "0 passed, 1 failed, 0 skipped"},
	} {
		var out strings.Builder
		r := &report{out: &out}
		r.run(strings.Fields("go test -json -vet=off " + c.args))
		passes, text := r.printVerdict(), out.String()
		if passes != c.passes || !strings.Contains(text, c.shows) || strings.Contains(text, "noise") || !strings.HasSuffix(text, c.verdict+"\n") {
			t.Errorf("%s: passes is %t, with the output\n%s", c.args, passes, text)
		}
		if len(r.failures) > 0 {
			lines := strings.Split(strings.TrimSpace(text), "\n")
			repeat := lines[len(lines)-2]
			if again, err := exec.Command("sh", "-c", repeat+` || echo "exit status $?"`).CombinedOutput(); !strings.Contains(string(again), c.shows) {
				t.Errorf("%s does not repeat the failure (%v):\n%s", repeat, err, again)
			}
		}
	}
}

func TestVerdictNamesUnfinishedTestsAndKeepsTheSettings(t *testing.T) {
	t.Setenv("CI", "true")
	t.Setenv("GOMAXPROCS", "1")
	const events = `{"Action":"output","Package":"p","Test":"TestHangs","Output":"panic: test timed out"}
{"Action":"fail","Package":"p"}`
	var out strings.Builder
	r := &report{out: &out}
	if err := r.read(strings.NewReader(events), strings.Fields("go test -timeout 25m -json -run=Hangs p q")); err != nil {
		t.Fatal(err)
	}
	r.printVerdict()
	for _, want := range []string{"FAILED p (unfinished: TestHangs)\n", "CI=true ", "GOMAXPROCS=1 ", " -timeout 25m -run Hangs p\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the verdict lacks %q:\n%s", want, &out)
		}
	}
}

func TestVerdictNamesUnfinishedTestsAfterAnotherFailure(t *testing.T) {
	const events = `{"Action":"fail","Package":"p","Test":"TestFails"}
{"Action":"output","Package":"p","Test":"TestHangs","Output":"panic: test timed out"}
{"Action":"fail","Package":"p"}`
	var out strings.Builder
	r := &report{out: &out}
	if err := r.read(strings.NewReader(events), strings.Fields("go test -json p")); err != nil {
		t.Fatal(err)
	}
	r.printVerdict()
	for _, want := range []string{"FAILED p TestFails\n", "FAILED p (unfinished: TestHangs)\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the verdict lacks %q:\n%s", want, &out)
		}
	}
}
