package options_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
)

func TestUnreadableSecretFallsBackToTheSystemdCredential(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, content := range map[string]string{"kafka-password": "copy\n", "optional": "\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	env, hidden := []string{"CREDENTIALS_DIRECTORY=" + dir}, t.TempDir()
	for name, test := range map[string]struct {
		path string
		env  []string
		want string // empty for an error
	}{
		"unreadable":       {filepath.Join(hidden, "kafka-password"), env, "copy"},
		"readable":         {write(t, "kafka-password", "original"), env, "original"},
		"empty credential": {filepath.Join(hidden, "optional"), env, ""},
		"other name":       {filepath.Join(hidden, "registry-password"), env, ""},
		"without systemd":  {filepath.Join(hidden, "kafka-password"), nil, ""},
	} {
		var secret func() (string, error)
		s := options.New(options.Program{Name: "x"})
		s.Group("g").Secret(&secret, "password", "password")
		if err := s.Parse([]string{"-password.file", test.path}, test.env); err != nil {
			t.Fatal(err)
		}
		if got, err := secret(); got != test.want || (err != nil) != (test.want == "") {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
