package child

import (
	"fmt"
	"os"
	"strings"
)

// Tail returns up to the last n lines of the file at path. A file that can not be read gives a line saying so: the
// text goes into error messages, where a second error would only hide the first.
func Tail(path string, n int) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Sprintf("(no log: %v)", err)
	}
	lines := strings.Split(strings.TrimRight(string(text), "\n"), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}
