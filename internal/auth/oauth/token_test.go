package oauth

import (
	"os"
	"path/filepath"
	"testing"
)

func TestTokenFileEncodings(t *testing.T) {
	t.Parallel()
	for name, content := range map[string]string{
		"UTF-8":            "ab\n",
		"UTF-8 with a BOM": "\xef\xbb\xbfab\r\n",
		"UTF-16":           "\xff\xfea\x00b\x00\r\x00\n\x00",
	} {
		path := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if token, err := readToken(path); err != nil || token != "ab" {
			t.Errorf("%s: got %q, %v", name, token, err)
		}
	}
}
