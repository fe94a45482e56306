package repair

import "strings"

// DoBlock returns a DO statement without its semicolon. It quotes the body with $tag$, and puts underscores before the tag
// until the body cannot end the quote. Otherwise psql would execute the rest of a name that contains the tag.
func DoBlock(tag, body string) string {
	for strings.Contains(body+"$", "$"+tag+"$") {
		tag = "_" + tag
	}
	return "DO $" + tag + "$" + body + "$" + tag + "$"
}
