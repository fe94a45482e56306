package settings

import "github.com/outbox-relay/outbox-relay/internal/config/options"

// aliases are the option names and values of earlier releases. Entries are never removed.
var aliases = []options.Alias{
	{Name: "metrics.max-types", Target: "metrics.max-topics"},
	{Name: "snapshot.mode", Target: "snapshot.mode", Values: map[string]string{"never": "no_data"}},
}
