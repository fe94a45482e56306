// Package registry gives records the ids of their schemas: it registers or looks them
// up in a schema registry, through Confluent's interface, ahead of the records and
// once for each. It stands between the relay and the producer.
//
// It is not meant for applications, which embed the relay with package outboxrelay. Its names
// can change in any release.
package registry

import (
	"crypto/tls"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outbox-relay/outbox-relay/schema"
)

// Config is how the keys' or the values' converter uses its registry. Each field's
// comment names the option.
type Config struct {
	URLs []string // schema.registry.url: one registry's addresses, the next is asked if one does not answer
	// User gives user:password (basic.auth.user.info), and Token a token
	// (bearer.auth.token), at each request; nil for none. A URL may hold a user, too.
	User, Token func() (string, error)
	// LoadTLS is nil for the system's authorities. It is called periodically and after a failure,
	// so that certificates can be rotated.
	LoadTLS func() (*tls.Config, error)
	// Prepare, if set, is called for each request to add headers.
	Prepare func(*http.Request) error
	// Denied, if set, is called after a 401 or 403 response, to discard a cached token.
	Denied func()
	// Proxy selects an HTTP proxy. The default is http.ProxyFromEnvironment.
	Proxy func(*http.Request) (*url.URL, error)

	AutoRegister bool   // auto.register.schemas
	UseLatest    bool   // use.latest.version; as in Confluent's converter AutoRegister goes before it
	Normalize    bool   // normalize.schemas
	Strategy     string // key.subject.name.strategy, value.subject.name.strategy: one of Strategies
}

// Strategies are the ways in which a schema's subject gets its name, as Confluent's
// classes are called.
var Strategies = []string{"TopicNameStrategy", "RecordNameStrategy", "TopicRecordNameStrategy"}

// Validate reports all that is wrong, without asking anybody.
func (c *Config) Validate() error {
	var errs []error
	if len(c.URLs) == 0 {
		errs = append(errs, errors.New("schema.registry.url: required by the avro converter"))
	}
	for _, text := range c.URLs {
		// An error of url.Parse quotes the text, which may hold a password.
		if u, err := url.Parse(text); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			errs = append(errs, errors.New("schema.registry.url: invalid URL; it must start with http:// or https://"))
		}
	}
	return errors.Join(errs...)
}

const (
	requestTimeout = 10 * time.Second
	parallel       = 8 // questions at a time, so that a thousand new topics take seconds
)

// side is the keys' or the values' converter.
type side struct {
	Config
	name    string       // key or value, as subjects end
	clients []*sr.Client // one per URL
	healthy atomic.Int32 // index of the client that last responded

	transport *reloadingTransport // shared by the clients
}

func newSide(c Config, name string) (*side, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	transport := &reloadingTransport{config: &c}
	clients, err := newClients(&c, transport)
	return &side{Config: c, name: name, clients: clients, transport: transport}, err
}

// authorize reads the secret anew for each request, so that a rotated one is found.
func (c *Config) authorize(r *http.Request) error {
	if c.User != nil {
		info, err := c.User()
		if err != nil {
			return err
		}
		user, password, _ := strings.Cut(info, ":") // the password may have colons, too
		r.SetBasicAuth(user, password)
	}
	if c.Token != nil {
		token, err := c.Token()
		if err != nil {
			return err
		}
		r.Header.Set("Authorization", "Bearer "+token)
	}
	if c.Prepare != nil {
		return c.Prepare(r)
	}
	return nil
}

// String is the registry as an operator knows it, without a user.
func (s *side) String() string {
	var hosts []string
	for _, text := range s.URLs {
		u, _ := url.Parse(text) // Validate has parsed it
		u.User = nil
		hosts = append(hosts, u.String())
	}
	return strings.Join(hosts, ", ")
}

var errNoRecord = errors.New("the subject name strategy requires a record, but the value is not an envelope (table.fields.additional.placement); use TopicNameStrategy")

// subject is the name under which a topic's schema is registered.
func (s *side) subject(topic string, of *schema.Registered) (string, error) {
	switch {
	case s.Strategy == "TopicNameStrategy":
		return topic + "-" + s.name, nil
	case of.Name == "":
		return "", errNoRecord
	case s.Strategy == "RecordNameStrategy":
		return of.Name, nil
	}
	return topic + "-" + of.Name, nil
}
