package options

import "github.com/outbox-relay/outbox-relay/internal/base/textfile"

// Path is for an option that names a file which may hold a secret. A value that looks like the file's content is hidden.
// It is not rejected, because a program may never read the file, as with a key when TLS is off.
func Path() Attr {
	return func(o *Option) {
		o.isPath = true
		o.show = func(text string) string {
			if textfile.IsContent(text) {
				return hide(text)
			}
			return text
		}
	}
}

// holdsContent reports that an option for a path seems to have the file's content instead.
func (o *Option) holdsContent() bool { return o.isPath && !o.lacks && o.show(o.text) != o.text }
