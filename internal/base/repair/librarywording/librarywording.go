// Package librarywording makes the messages of a process address the author of an application. The packages that
// applications use import it for that effect, and the binaries must not.
//
// Other packages may be initialized before this one, so a package-level message is a function or a repair.Sentinel.
package librarywording

import "github.com/outbox-relay/outbox-relay/internal/base/repair"

func init() { repair.UseLibraryWording() }
