// Package librarywording makes the messages of a process address the author of an application. The packages that
// applications use import it for that effect, and the binaries must not.
//
// Some messages are package-level variables, so the wording must be chosen before their packages are initialized.
// Go initializes the packages whose imports are ready in the order of their paths. This one imports only repair, and
// its path sorts before that of every package with such a message.
package librarywording

import "github.com/outbox-relay/outbox-relay/internal/base/repair"

func init() { repair.UseLibraryWording() }
