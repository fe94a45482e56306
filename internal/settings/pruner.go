package settings

import (
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/pruner/prunerconfig"
)

// Pruner returns the settings that a pruner has if it shares the relay's configuration. Its HTTP server, log
// and commands keep their defaults.
func (s *Settings) Pruner() (*prunerconfig.Settings, error) {
	set, pruner := prunerconfig.Declare(s.Version)
	return pruner, set.ParseAsPeerOf(s.Set, func(name string) bool {
		group, _, _ := strings.Cut(name, ".")
		return group == "web" || group == "log" || group == "check"
	})
}
