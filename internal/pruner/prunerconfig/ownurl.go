package prunerconfig

import (
	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/config/postgres"
)

// completeOwnURL applies when the pruner's own database.url has replaced the relay's options in a shared file. It keeps those
// that do not describe the address. Otherwise a file that demands verified TLS would let the pruner connect unencrypted.
func (s *Settings) completeOwnURL() error {
	url := s.set.Source("database.url")
	if url.Kind == options.Default || url.Shared {
		return nil
	}
	var relay postgres.Database
	if err := s.set.ParseShared(func(g *options.Group) { relay.Declare(g, "", "") }); err != nil {
		return err
	}
	inherit := postgres.Inheritance{
		Own:   &s.Database,
		From:  &relay,
		Given: func(option string) bool { return s.set.Source(option).Kind != options.Default },
	}
	if prefixed := url.Key != ""; !prefixed { // pruner.database.url has never been combined with the relay's database.user
		s.set.RecordShared(inherit.Role())
	}
	copied := inherit.TLS()
	values := map[string]string{"database.sslmode": s.Database.SSLMode, "database.sslrootcert": s.Database.SSLRootCert}
	for _, name := range copied {
		s.set.RecordSharedPart(name, values[name], "database.url")
	}
	s.set.RecordShared(inherit.Credentials())
	return nil
}
