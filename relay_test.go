package outboxrelay_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	outboxrelay "github.com/outbox-relay/outbox-relay"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/schema/outbox"
	"github.com/outbox-relay/outbox-relay/test/harness/embedded"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(pgtest.WithShared(m)) }

const topic = "outbox.event.Order"

// shop is a database with an outbox, and a broker.
type shop struct {
	db     *pgtest.DB
	kafka  *kfake.Cluster
	config outboxrelay.Config
}

func newShop(t *testing.T, db *pgtest.DB, options ...string) *shop {
	t.Helper()
	db.Exec(t, schema.DDL)
	brokers, cluster := kafkatest.NewFake(t, 1, []string{topic})
	return &shop{db: db, kafka: cluster, config: outboxrelay.Config{
		DatabaseURL: db.DSN,
		Brokers:     []string{brokers},
		Options:     embedded.With(map[string]string{"slot.name": db.Name}, options...),
	}}
}

// setUpShop is newShop after Setup.
func setUpShop(t *testing.T, db *pgtest.DB, options ...string) *shop {
	t.Helper()
	s := newShop(t, db, options...)
	if err := outboxrelay.Setup(t.Context(), s.config, db.DSN); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *shop) write(t *testing.T, key string) {
	t.Helper()
	err := pgx.BeginFunc(t.Context(), s.db.Connect(t), func(tx pgx.Tx) error {
		return outbox.Write(t.Context(), tx, outbox.Event{AggregateType: "Order", AggregateID: key, Type: "Placed", Payload: 1})
	})
	if err != nil {
		t.Fatal(err)
	}
}

func (s *shop) requireKeys(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	for _, record := range kafkatest.Read(t, s.config.Brokers, kafkatest.Count(len(want)), topic) {
		got = append(got, string(record.Key))
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("got keys %v, want %v", got, want)
	}
}

func get(handler http.Handler, path string) *httptest.ResponseRecorder {
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, httptest.NewRequest(http.MethodGet, path, nil))
	return response
}

func awaitProbe(t *testing.T, relay *embedded.Relay, path string, code int, text string) {
	t.Helper()
	wait.Until(t, embedded.Timeout, fmt.Sprintf("%s returns %d with %q", path, code, text), func(context.Context) error {
		if response := get(relay.Handler(), path); response.Code != code || !strings.Contains(response.Body.String(), text) {
			return fmt.Errorf("%d: %s", response.Code, response.Body)
		}
		return nil
	})
}

func requireClass(t *testing.T, err, want error) {
	t.Helper()
	for _, class := range []error{outboxrelay.ErrConfig, outboxrelay.ErrIntervention, outboxrelay.ErrUnconfirmed} {
		if errors.Is(err, class) != (class == want) {
			t.Fatalf("got %v, want only the class %q", err, want)
		}
	}
}

func TestReplicasLeadAndStandBy(t *testing.T) {
	t.Parallel()
	s := setUpShop(t, pgtest.NewDB(t))
	leader := embedded.Start(t, s.config).AwaitReady(t)
	awaitProbe(t, leader, "/availablez", http.StatusOK, "ok")
	standby := embedded.Start(t, s.config)
	awaitProbe(t, standby, "/availablez", http.StatusOK, "ok")
	awaitProbe(t, standby, "/readyz", http.StatusServiceUnavailable, "standby")
	s.write(t, "before")
	s.requireKeys(t, "before")

	if err := leader.Stop(t); err != nil {
		t.Fatal(err)
	}
	awaitProbe(t, leader, "/availablez", http.StatusServiceUnavailable, "ended")
	requireClass(t, leader.Run(t.Context()), outboxrelay.ErrConfig)
	s.write(t, "after")
	standby.AwaitReady(t)
	s.requireKeys(t, "before", "after")
}

func TestStandbyThatKafkaRejectsIsUnavailable(t *testing.T) {
	t.Parallel()
	s := setUpShop(t, pgtest.NewDB(t))
	embedded.Start(t, s.config).AwaitReady(t)
	secured, _ := kafkatest.NewFake(t, 1, nil, kfake.EnableSASL(), kfake.Superuser("PLAIN", "relay", "right"))
	s.config.Brokers = []string{secured}
	s.config.Options = embedded.With(s.config.Options,
		"security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "PLAIN", "sasl.username", "relay", "sasl.password", "wrong")
	rejected := embedded.Start(t, s.config)
	awaitProbe(t, rejected, "/availablez", http.StatusServiceUnavailable, "standby cannot take over: connect to Kafka")
	gauge := `outbox_relay_available{slot="` + s.config.Options["slot.name"] + `"} `
	awaitProbe(t, rejected, "/metrics", http.StatusOK, gauge+"0")
	s.config.Options["sasl.password"] = "right"
	accepted := embedded.Start(t, s.config)
	awaitProbe(t, accepted, "/availablez", http.StatusOK, "ok")
	awaitProbe(t, accepted, "/metrics", http.StatusOK, gauge+"1")
}

func TestRunErrorsHaveClasses(t *testing.T) {
	t.Parallel()
	t.Run("missing table", func(t *testing.T) {
		t.Parallel()
		s := newShop(t, pgtest.NewDB(t), "table.include.list", "public.missing")
		requireClass(t, embedded.Start(t, s.config).Wait(t), outboxrelay.ErrConfig)
	})
	t.Run("unsendable event", func(t *testing.T) {
		t.Parallel()
		s := setUpShop(t, pgtest.NewDB(t))
		relay := embedded.Start(t, s.config).AwaitReady(t)
		s.db.Exec(t, `INSERT INTO outbox VALUES (gen_random_uuid(), 'Order', '1', 'Placed', to_jsonb(repeat('x', 2000000)))`)
		requireClass(t, relay.Wait(t), outboxrelay.ErrIntervention)
	})
	t.Run("unacknowledged event", func(t *testing.T) {
		t.Parallel()
		s := setUpShop(t, pgtest.NewDB(t), "shutdown.timeout", "10ms")
		relay := embedded.Start(t, s.config).AwaitReady(t)
		produced, received := context.WithCancel(wait.Context(t, embedded.Timeout))
		s.kafka.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
			s.kafka.KeepControl()
			received()
			return nil, errors.New("injected"), true
		})
		s.write(t, "1")
		<-produced.Done()
		requireClass(t, relay.Stop(t), outboxrelay.ErrUnconfirmed)
	})
}

// readyGauges returns outbox_relay_ready by the label database.
func readyGauges(t *testing.T, registry *prometheus.Registry) map[string]float64 {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	gauges := map[string]float64{}
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			for _, label := range metric.GetLabel() {
				if family.GetName() == "outbox_relay_ready" && label.GetName() == "database" {
					_, database, _ := strings.Cut(label.GetValue(), "/")
					gauges[database] = metric.GetGauge().GetValue()
				}
			}
		}
	}
	return gauges
}

func TestTenantsShareARegisterer(t *testing.T) {
	t.Parallel()
	registry := prometheus.NewPedanticRegistry()
	a := setUpShop(t, pgtest.NewDB(t))
	b := setUpShop(t, pgtest.CreateDB(t, pgtest.New(t, pgserver.Config{})), "slot.name", a.db.Name)
	a.config.Registerer, b.config.Registerer = registry, registry
	requireGauges := func(want map[string]float64) {
		t.Helper()
		if got := readyGauges(t, registry); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("ready gauges %v, want %v", got, want)
		}
	}
	first, second := embedded.Start(t, a.config).AwaitReady(t), embedded.Start(t, b.config).AwaitReady(t)
	a.write(t, "a")
	b.write(t, "b")
	a.requireKeys(t, "a")
	b.requireKeys(t, "b")

	err := embedded.Start(t, a.config).Wait(t)
	requireClass(t, err, outboxrelay.ErrConfig)
	if !strings.Contains(err.Error(), "WrapRegistererWith") {
		t.Errorf("no advice in %v", err)
	}
	requireGauges(map[string]float64{a.db.Name: 1, b.db.Name: 1})

	if err := second.Stop(t); err != nil {
		t.Fatal(err)
	}
	const id = "00000000-0000-0000-0000-000000000001"
	a.db.Exec(t, `INSERT INTO outbox VALUES ('`+id+`', 'Order', '1', 'Placed', to_jsonb(repeat('x', 2000000)))`)
	requireClass(t, first.Wait(t), outboxrelay.ErrIntervention)
	requireGauges(map[string]float64{a.db.Name: 0})

	a.config.Options["skip.id"] = id
	embedded.Start(t, a.config).AwaitReady(t)
	requireGauges(map[string]float64{a.db.Name: 1})
}

func TestLabelledReplicasShareARegisterer(t *testing.T) {
	t.Parallel()
	registry, s := prometheus.NewPedanticRegistry(), setUpShop(t, pgtest.NewDB(t))
	for _, replica := range []string{"a", "b"} {
		s.config.Registerer = prometheus.WrapRegistererWith(prometheus.Labels{"replica": replica}, registry)
		awaitProbe(t, embedded.Start(t, s.config), "/availablez", http.StatusOK, "ok")
	}
	if len(readyGauges(t, registry)) != 1 {
		t.Error("the metrics are missing")
	}
}
