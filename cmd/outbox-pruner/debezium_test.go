package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
)

func TestExplainsHowToConvertAConnector(t *testing.T) {
	t.Parallel()
	paths, err := filepath.Glob("../../internal/config/debezium/testdata/configs/[0-9]*")
	if err != nil || len(paths) == 0 {
		t.Fatal(paths, err)
	}
	for _, path := range paths {
		code, _, stderr := execute(t, "-config", path, "-print-sql")
		advice := "outbox-relay -config " + path + " -config.print=file > outbox.conf\n"
		if code != daemon.Config || !strings.Contains(stderr, "1 configuration error:") || !strings.Contains(stderr, advice) {
			t.Errorf("%s: exit %d\n%s", path, code, stderr)
		}
	}
}

func TestOwnFileWithATypoIsNoConnector(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "outbox.conf")
	const content = "# was connector.class\nvalue.converter=io.debezium.converters.BinaryDataConverter\ndebezium.server=true\nretentoin=1d\n"
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := execute(t, "-config", path, "-print-sql"); code != daemon.Config || !strings.Contains(stderr, "did you mean retention?") {
		t.Errorf("exit %d\n%s", code, stderr)
	}
}
