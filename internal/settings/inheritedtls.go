package settings

import "github.com/outbox-relay/outbox-relay/internal/base/repair"

// URLThatInheritsTLS names the administrator's URL if its connection has the TLS mode of the relay's URL, and is "" otherwise.
func (s *Settings) URLThatInheritsTLS() string {
	if s.Setup.URL == nil {
		return ""
	}
	url, err := s.Setup.URL()
	if err != nil || !s.Database.OtherLogin(url).InheritsTLS { // Administrator reports the error
		return ""
	}
	return repair.Either("the administrator's URL", repair.SetupURL())
}
