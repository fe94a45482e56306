package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/IBM/sarama"

	"github.com/outbox-relay/outbox-relay/internal/base/backoff"
	"github.com/outbox-relay/outbox-relay/internal/kafka/brokerlist"
	"github.com/outbox-relay/outbox-relay/schema"
)

// Facts are what a cluster says about everything that producing needs, with the
// verdicts that a Producer would come to.
type Facts struct {
	Bootstrap []Endpoint // bootstrap.servers
	Brokers   []Endpoint // as the cluster itself names them (advertised.listeners)
	Identity  error      // taking a producer id, which idempotent sending needs
	Names     []string   // all topics that this user may see, but the internal ones
	Topics    []TopicFacts
	Trial     *NewTopic // how an event topic would be created; nil if that was not tried, or failed
}

// Endpoint is an address and whether a connection, authenticated as configured,
// could be made. A bootstrap server must also list the brokers.
type Endpoint struct {
	Addr string
	Err  error
}

// TopicFacts are what is known of a topic.
type TopicFacts struct {
	Name    string
	Missing bool
	New     *NewTopic // how the relay would create it; nil if it would not, or that is unknown
	// NotByRelay reports that the relay leaves the creation of a missing topic to the operator or the cluster.
	NotByRelay bool
	// Err says why no record would pass: the topic is missing and may not or cannot
	// be made, or this user may not see it.
	Err        error
	Partitions int
	Replicas   int // of the partition that has the fewest, as the next
	InSync     int
	Leaderless int   // partitions without a leader
	Write      error // this user may not write; nil if it may or the cluster does not say
	// MinInSync and MaxBytes are min.insync.replicas and max.message.bytes; 0 if
	// ConfigErr says why they are not known. For a missing topic, ConfigErr says why
	// its creation could not be tested.
	MinInSync, MaxBytes int
	ConfigErr           error
}

// Topics are those that a check looks at.
type Topics struct {
	Fixed []string               // whether they exist or not
	Also  func(name string) bool // of those that exist; nil for none
	Most  int                    // of the latter
	Trial string                 // a name to find out with whether topics may be made; "" for none
}

// bootstrapGrace is how long a check waits for the other bootstrap servers, once one has responded.
const bootstrapGrace = 2 * time.Second

// Check asks a cluster as a Producer would, and makes, changes and sends
// nothing; what is taken is one producer id. The error says that no address
// answered, which Bootstrap tells in detail.
func Check(ctx context.Context, cfg Config, topics Topics) (*Facts, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	k := checker{ctx: ctx, cfg: &cfg}
	s := &Facts{}
	defer k.close()
	bootstrap := connector(func(ctx context.Context, addr string) (*conn, error) {
		return k.bootstrap(ctx, addr, new(brokerlist.List))
	})
	k.conn, s.Bootstrap = bootstrap.toEach(ctx, cfg.BootstrapServers, bootstrapGrace)
	if k.conn == nil {
		var failed unreachable
		for _, e := range s.Bootstrap {
			failed = append(failed, e.Err)
		}
		return s, fmt.Errorf("connect to Kafka: %w", failed)
	}
	return s, k.facts(s, topics)
}

// checker asks everything over the first connection that could be made. Its
// context bounds one Check.
type checker struct {
	ctx  context.Context //nolint:containedctx // lives no longer than the call
	cfg  *Config
	conn *conn

	brokers []*sarama.Broker // as the cluster names them
}

// bootstrap connects to an address that must also list the brokers, which it stores in known.
func (k *checker) bootstrap(ctx context.Context, addr string, known *brokerlist.List) (*conn, error) {
	c, err := k.connect(ctx, addr)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, c.cut)
	_, err = c.learnBrokers(known)
	if !stop() {
		err = fmt.Errorf("request metadata from broker %s: %w", addr, context.Cause(ctx))
	}
	if err != nil {
		c.close()
		return nil, fmt.Errorf("%w; the address must be that of a broker's listener, and not of a controller's", err)
	}
	return c, nil
}

// brokerAddrs returns the addresses of k.brokers, in their order.
func (k *checker) brokerAddrs() (addrs []string) {
	for _, b := range k.brokers {
		addrs = append(addrs, b.Addr())
	}
	return addrs
}

// checkAttempts take a few seconds, with the backoff between them.
const checkAttempts = 8

// connect retries while the broker limits new connections, which says nothing about the configuration.
func (k *checker) connect(ctx context.Context, addr string) (*conn, error) {
	for attempt := 1; ; attempt++ {
		c, err := k.cfg.dialer(k.ctx)(ctx, addr)
		if err == nil {
			return c, nil
		}
		if !errors.Is(err, errThrottled) || attempt == checkAttempts || backoff.Sleep(ctx, k.cfg.backoff(attempt)) != nil {
			return nil, err
		}
	}
}

func (k *checker) close() {
	if k.conn != nil {
		k.conn.close()
	}
}

func (k *checker) facts(s *Facts, want Topics) error {
	all, err := k.conn.metadata(sarama.NewMetadataRequest(protocol, nil))
	if err != nil {
		return err
	}
	k.brokers = all.Brokers
	var spare *conn
	if spare, s.Brokers = connector(k.connect).toEach(k.ctx, k.brokerAddrs(), k.cfg.controlTimeout()); spare != nil {
		spare.close()
	}
	slices.SortFunc(s.Brokers, func(a, b Endpoint) int { return cmp.Compare(a.Addr, b.Addr) })
	s.Identity = k.identity()
	for _, t := range all.Topics {
		if !t.IsInternal {
			s.Names = append(s.Names, t.Name)
		}
	}
	slices.Sort(s.Names)
	if err := k.topics(s, want); err != nil {
		return err
	}
	if want.Trial != "" && s.named(want.Trial) {
		t := k.toBeCreated(want.Trial)
		s.Trial = t.New
		if t.New == nil && (k.cfg.TopicCreation.Enable || (t.Err != nil && !t.NotByRelay)) {
			s.Topics = append(s.Topics, t)
		}
	}
	return nil
}

// identity takes a producer id, as each session does. A broker that has just
// started, or a cluster that was never asked for one, says for a moment that it
// cannot give any.
func (k *checker) identity() error {
	for attempt := 1; ; attempt++ {
		r, err := k.conn.takeID()
		switch {
		case err != nil || r.Err == sarama.ErrNoError:
			return err
		case classify(r.Err) == misconfigured || attempt == checkAttempts:
			return k.cfg.Security.unidentified(r.Err)
		}
		select {
		case <-k.ctx.Done():
			return context.Cause(k.ctx)
		case <-time.After(k.cfg.backoff(attempt)):
		}
	}
}

// topics describes the topics that are asked for.
func (k *checker) topics(s *Facts, want Topics) error {
	names := slices.DeleteFunc(slices.Clone(want.Fixed), func(name string) bool { return !s.named(name) })
	for _, name := range s.Names {
		if want.Also != nil && want.Also(name) && len(names) < len(want.Fixed)+want.Most && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil // none in a request stands for all
	}
	req := sarama.NewMetadataRequest(protocol, names)
	req.IncludeTopicAuthorizedOperations = true
	found, err := k.conn.metadata(req)
	if err != nil {
		return err
	}
	slices.SortFunc(found.Topics, func(a, b *sarama.TopicMetadata) int {
		return cmp.Compare(slices.Index(names, a.Name), slices.Index(names, b.Name))
	})
	for _, m := range found.Topics {
		// One that is gone again was nobody's wish.
		if t := k.topic(m); !t.Missing || slices.Contains(want.Fixed, t.Name) {
			s.Topics = append(s.Topics, t)
		}
	}
	return nil
}

// named notes a name that no topic can have.
func (s *Facts) named(topic string) bool {
	err := schema.CheckTopicName(topic)
	if err != nil {
		s.Topics = append(s.Topics, TopicFacts{Name: topic, Err: &ConfigError{Option: "route.topic.replacement", Err: err}})
	}
	return err == nil
}

// topic judges the answer about one topic.
func (k *checker) topic(m *sarama.TopicMetadata) TopicFacts {
	t := TopicFacts{Name: m.Name, Partitions: len(m.Partitions)}
	switch {
	case m.Err == sarama.ErrUnknownTopicOrPartition:
		return k.toBeCreated(m.Name)
	case classify(m.Err) == topicRefused, classify(m.Err) == denied:
		t.Err = &ConfigError{Option: "ACL on topic " + m.Name, Err: fmt.Errorf("%s (%w)", codeName(m.Err), m.Err)}
		return t
	case m.Err != sarama.ErrNoError:
		t.Err = fmt.Errorf("topic %q: %s (%w)", m.Name, codeName(m.Err), m.Err)
		return t
	}
	t.Replicas, t.InSync = noLimit, noLimit
	for _, p := range m.Partitions {
		t.Replicas, t.InSync = min(t.Replicas, len(p.Replicas)), min(t.InSync, len(p.Isr))
		if p.Leader < 0 {
			t.Leaderless++
		}
	}
	t.Write = mayWrite(m)
	t.MinInSync, t.MaxBytes, t.ConfigErr = k.limits(m.Name)
	return t
}

func mayWrite(m *sarama.TopicMetadata) error {
	if authorized(m, sarama.AclOperationWrite) {
		return nil
	}
	return &ConfigError{Option: "ACL Write on topic " + m.Name, Err: errors.New("the principal lacks it")}
}

// authorized reads the bit of an operation (KIP-430). It is true if the broker does not report
// operations: it then sends the lowest number or, before Kafka 2.3, nothing.
func authorized(m *sarama.TopicMetadata, operation sarama.AclOperation) bool {
	const unreported = -1 << 31
	ops := m.TopicAuthorizedOperations
	return ops == unreported || ops == 0 || ops&(1<<int(operation)) != 0
}

// limits are the settings of a topic that decide whether records are safe in it, and
// how large they may be; 0 for one that is not told.
func (k *checker) limits(topic string) (minInSync, maxBytes int, err error) {
	const inSync, largest = "min.insync.replicas", "max.message.bytes"
	found, err := k.conn.settings(sarama.TopicResource, topic, inSync, largest)
	minInSync, _ = strconv.Atoi(found[inSync])
	maxBytes, _ = strconv.Atoi(found[largest])
	return minInSync, maxBytes, err
}

// toBeCreated has the cluster validate the creation of a missing topic, without creating it.
func (k *checker) toBeCreated(name string) TopicFacts {
	t := TopicFacts{Name: name, Missing: true}
	switch made, err := k.conn.createMissing(k.cfg, name, true); {
	case err != nil:
		t.Err = err
	case made.creator != byRelay:
		t.NotByRelay, t.Err = true, notCreated(name, made)
	case made.code == sarama.ErrNotController:
		t.ConfigErr = k.notController()
	case made.code == sarama.ErrNoError:
		t.New = &made.NewTopic
	default:
		t.Err = k.creationError(name, made)
	}
	return t
}

// notController explains why a trial at a broker of a cluster with ZooKeeper has shown nothing.
func (k *checker) notController() error {
	return fmt.Errorf("only the controller can tell, and broker %s is not the controller", k.conn.addr)
}

func (k *checker) creationError(name string, made creation) error {
	err := fmt.Errorf("topic %q cannot be created: %s: %s (%w)", name, codeName(made.code), made.text, made.code)
	switch made.code {
	case sarama.ErrNoError, sarama.ErrTopicAlreadyExists: // another client has created it
		return nil
	case sarama.ErrRequestTimedOut, sarama.ErrThrottlingQuotaExceeded:
		return err
	case sarama.ErrInvalidReplicationFactor:
		return &ConfigError{Option: k.cfg.ReplicationOption(name), Err: err}
	}
	return &ConfigError{Option: "topic.creation.enable", Err: err}
}

// notCreated is the error about a missing topic that is left to another creator.
func notCreated(name string, made creation) error {
	effect := "its records would wait"
	if made.creator == byService {
		effect += ", unless the cluster creates topics automatically"
	}
	return &ConfigError{Option: "topic.creation.enable", Err: fmt.Errorf("topic %q does not exist, and %s; %s", name, made.text, effect)}
}
