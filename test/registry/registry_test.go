// Package registry_test runs the relay with a real schema registry, Apicurio's, through its Confluent interface.
package registry_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/compat/records"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/need"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(proctest.WithShared(pgtest.WithShared(m))) }

const patience = 2 * time.Minute // for what takes a second on an idle machine

// stand is a relay between a database, a Kafka cluster and a registry behind a proxy.
type stand struct {
	db      *pgtest.DB
	brokers []string
	schemas *sr.Client
	link    *faultproxy.Proxy
	relay   *proctest.Relay
}

func newStand(t *testing.T) *stand {
	t.Helper()
	registry := startRegistry(t)
	link := faultproxy.New(t, registry)
	bootstrap, cluster := kafkatest.NewFake(t, 1, nil)
	s := &stand{db: pgtest.NewDB(t), brokers: cluster.ListenAddrs(), schemas: registryClient(t, registry), link: link}
	s.db.Exec(t, `CREATE TABLE outbox (id serial PRIMARY KEY, aggregatetype text NOT NULL, aggregateid text NOT NULL, payload jsonb)`)
	proctest.SetUp(t, "-database.url", s.db.DSN, "-slot.name", "registry", "-publication.name", "registry")
	url := "http://" + link.Addr() + confluent
	s.relay = proctest.Launch(t, procs.Config{Args: []string{
		"-database.url", s.db.DSN, "-slot.name", "registry", "-publication.name", "registry", "-bootstrap.servers", bootstrap,
		"-topic.creation.enable", "-route.topic.replacement", "${routedByValue}", "-table.expand.json.payload",
		"-errors.tolerance", "all", "-errors.deadletterqueue.topic.name", "dead",
		"-key.converter", "avro", "-key.converter.schema.registry.url", url, "-value.converter", "avro", "-value.converter.schema.registry.url", url,
	}}).Listening(t)
	s.relay.AwaitReady(t)
	return s
}

func (s *stand) insert(t *testing.T, kind, key, payload string) {
	t.Helper()
	s.db.Exec(t, `INSERT INTO outbox (aggregatetype, aggregateid, payload) VALUES ($1, $2, $3)`, kind, key, payload)
}

// arrives waits until a topic holds exactly these events, decoded by the schemas that their ids lead to.
func (s *stand) arrives(t *testing.T, topic string, want ...string) {
	t.Helper()
	wait.Until(t, patience, "events arrive in "+topic, func(ctx context.Context) error {
		found, err := records.Read(ctx, s.brokers, func(name string) bool { return name == topic }, records.Window{})
		if err != nil {
			return err
		}
		var got []string
		for _, r := range found {
			key, keyErr := s.decode(ctx, r.Key)
			value, valueErr := s.decode(ctx, r.Value)
			if err := errors.Join(keyErr, valueErr); err != nil {
				return err
			}
			got = append(got, key+" "+value)
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// decode does what a consumer does. What has no frame is text.
func (s *stand) decode(ctx context.Context, data []byte) (string, error) {
	if len(data) < 5 || data[0] != 0 {
		return string(data), nil
	}
	found, err := s.schemas.SchemaByID(ctx, int(binary.BigEndian.Uint32(data[1:])))
	if err != nil {
		return "", err
	}
	schema, err := avro.Parse(found.Schema)
	if err != nil {
		return "", err
	}
	var value any
	if _, err := schema.Decode(data[5:], &value); err != nil {
		return "", err
	}
	text, err := schema.EncodeJSON(value)
	return string(text), err
}

func TestRealRegistry(t *testing.T) {
	need.FullSuite(t, "a schema registry")
	s := newStand(t)

	s.insert(t, "order", "k", `{"total": 12}`)
	s.arrives(t, "order", `"k" {"total":12}`)

	// An int that becomes a double is a new version; then an int with a new field is none that can follow it.
	s.insert(t, "order", "k", `{"total": 12.5}`)
	s.insert(t, "order", "k", `{"total": 13, "more": 1}`)
	s.insert(t, "order", "k", `{"total": 14}`)
	s.arrives(t, "order", `"k" {"total":12}`, `"k" {"total":12.5}`, `"k" {"total":14}`)
	s.arrives(t, "dead", `k {"more":1,"total":13}`)
	if _, err := s.relay.WaitLog(wait.Context(t, patience), 0, procs.Contains(`schema of subject \"order-value\"`)); err != nil {
		t.Error("the log does not name the subject")
	}

	// The registry is away. An event of a new topic waits for it, and those behind it with it.
	s.link.Refuse(true)
	s.link.Cut(faultproxy.RST)
	s.insert(t, "customer", "c", `{"name": "Ann"}`)
	s.insert(t, "order", "k", `{"total": 15}`)
	wait.Until(t, patience, "/readyz names the registry", func(ctx context.Context) error {
		_, says, err := procs.Get(ctx, s.relay.Addr, "/readyz")
		if err == nil && !strings.Contains(string(says), "the schema registry http://"+s.link.Addr()) {
			err = errors.New(string(says))
		}
		return err
	})
	s.arrives(t, "order", `"k" {"total":12}`, `"k" {"total":12.5}`, `"k" {"total":14}`)

	s.link.Heal()
	s.arrives(t, "customer", `"c" {"name":"Ann"}`)
	s.arrives(t, "order", `"k" {"total":12}`, `"k" {"total":12.5}`, `"k" {"total":14}`, `"k" {"total":15}`)
	s.relay.AwaitReady(t)
	s.relay.Stop(t)

	t.Run("use.latest.version", s.testLatestVersion)
	t.Run("Protobuf recipe", s.testProtobufRecipe)
	t.Run("optional field in an array", s.testOptionalFieldInAnArray)
}
