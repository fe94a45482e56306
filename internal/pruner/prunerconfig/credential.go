package prunerconfig

import "github.com/outbox-relay/outbox-relay/internal/config/options"

// defaultToCredential uses the systemd credential database-password if the options give no password that the service can
// read. The units cannot pass it in a variable, which would override the password of a separate role.
func (s *Settings) defaultToCredential(set *options.Set) {
	credential, ok := set.Credential("database-password")
	if !ok {
		return
	}
	if config, err := s.Database.Connect(); err != nil || config.Password == "" {
		s.Database.Password = func() (string, error) { return credential, nil }
	}
}
