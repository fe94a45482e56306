package settings

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// The options are found by their names, so that a new one is covered too. Logs and printed commands show the effective values.
func TestNoOptionShowsItsSecret(t *testing.T) {
	t.Parallel()
	const secret = "Zx9hunter2"
	declared, _ := Declare("test")
	for ending, value := range map[string]string{
		`password|secret|\.token|keystore\.key`: secret,
		`user\.info`:                            "user:" + secret,
		`(otlp|request)\.headers`:               "Authorization=" + secret,
		`\.url|\.endpoint|\.hostname`:           "https://user:" + secret + "@127.0.0.1",
		`\.certificates|certificate\.chain`:     "-----BEGIN PRIVATE KEY-----\n" + secret,
		`action\.query`:                         "SELECT dblink_connect('password=" + secret + "')",
	} {
		pattern, found := regexp.MustCompile("("+ending+")$"), false
		for _, option := range declared.Effective() {
			if !pattern.MatchString(option.Name) {
				continue
			}
			found = true
			set, _ := Declare("test")
			err := set.Parse([]string{"-" + option.Name + "=" + value}, nil)
			if strings.Contains(fmt.Sprint(err, set.Effective()), secret) {
				t.Errorf("-%s shows its secret (error: %v)", option.Name, err)
			}
		}
		if !found {
			t.Errorf("no option matches %s", pattern)
		}
	}
}
