package outboxrelay_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"golang.org/x/sync/errgroup"

	outboxrelay "github.com/outbox-relay/outbox-relay"
	"github.com/outbox-relay/outbox-relay/test/harness/embedded"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// emptyShop has no outbox, and its relay's role does not exist. The administrator's URL is db.DSN.
func emptyShop(t *testing.T, options ...string) *shop {
	t.Helper()
	db := pgtest.NewDB(t)
	login, err := url.Parse(db.DSN)
	if err != nil {
		t.Fatal(err)
	}
	login.User = url.User("relay_" + db.Name)
	brokers, cluster := kafkatest.NewFake(t, 1, []string{topic})
	return &shop{db: db, kafka: cluster, config: outboxrelay.Config{
		DatabaseURL: login.String(),
		Brokers:     []string{brokers},
		Options:     embedded.With(map[string]string{"slot.name": db.Name, "retention": "0s", "pruner.interval": "1s"}, options...),
		Logger:      slog.New(slog.NewTextHandler(t.Output(), nil)),
	}}
}

func (s *shop) await(t *testing.T, condition string) {
	t.Helper()
	conn := s.db.Connect(t)
	wait.Until(t, embedded.Timeout, condition, func(ctx context.Context) error {
		var holds bool
		if err := conn.QueryRow(ctx, "SELECT "+condition+" FROM pg_sleep(0.1)").Scan(&holds); err != nil || !holds {
			return errors.Join(errors.New("false"), err)
		}
		return nil
	})
}

func runReplica(ctx context.Context, config outboxrelay.Config, adminURL string, setUp chan<- error) error {
	err := outboxrelay.Setup(ctx, config, adminURL)
	setUp <- err
	relay, relayErr := outboxrelay.New(config)
	pruner, prunerErr := outboxrelay.NewPruner(config)
	if err := errors.Join(err, relayErr, prunerErr); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return relay.Run(ctx) })
	group.Go(func() error { return pruner.Run(ctx) })
	return group.Wait()
}

func TestReplicasSetUpRelayAndPruneAtOnce(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"replication", "polling"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			s := emptyShop(t, "mode", mode)
			if mode == "polling" {
				s.config.Options["pruner.database.user"] = "pruner_" + s.db.Name
			}
			const replicas = 3
			ctx, stop := context.WithCancel(t.Context())
			setUp := make(chan error, replicas)
			var group errgroup.Group
			defer func() {
				stop()
				if err := group.Wait(); err != nil {
					t.Error(err)
				}
			}()
			for range replicas {
				group.Go(func() error { return runReplica(ctx, s.config, s.db.DSN, setUp) })
			}
			for range replicas {
				if err := <-setUp; err != nil {
					t.Fatal(err)
				}
			}
			s.write(t, "1")
			s.write(t, "2")
			s.requireKeys(t, "1", "2")
			s.await(t, `NOT EXISTS (SELECT FROM outbox WHERE aggregateid = '1')`)

			var log strings.Builder
			again := outboxrelay.Config{DatabaseURL: s.config.DatabaseURL, Options: s.config.Options, Logger: slog.New(slog.NewTextHandler(&log, nil))}
			if err := outboxrelay.Setup(ctx, again, s.db.DSN); err != nil || strings.Contains(log.String(), "changed the database") {
				t.Errorf("a later setup returned %v, and logged:\n%s", err, &log)
			}
		})
	}
}

func TestErrorsBeforeTheSetupUseLibraryWording(t *testing.T) {
	t.Parallel()
	s := emptyShop(t)
	setupErr := outboxrelay.Setup(t.Context(), s.config, "")
	s.config.DatabaseURL = s.db.DSN
	s.db.Exec(t, `CREATE TABLE outbox (payload jsonb)`)
	pruner, err := outboxrelay.NewPruner(s.config)
	if err != nil {
		t.Fatal(err)
	}
	prunerErr := pruner.Run(wait.Context(t, embedded.Timeout))
	requireClass(t, prunerErr, outboxrelay.ErrConfig)
	for want, err := range map[string]error{"adminURL": setupErr, "call outboxrelay.Setup": prunerErr} {
		if err == nil || !strings.Contains(err.Error(), want) || binaryWording.MatchString(err.Error()) {
			t.Errorf("got %v, want %q and no flag", err, want)
		}
	}
	if err := pruner.Run(t.Context()); !errors.Is(err, outboxrelay.ErrConfig) || !strings.Contains(err.Error(), "already been started") {
		t.Errorf("the second run returned %v", err)
	}
}

func TestPrunerSharesTheRelaysRegisterer(t *testing.T) {
	t.Parallel()
	s := emptyShop(t)
	registry := prometheus.NewPedanticRegistry()
	s.config.Registerer = registry
	if err := outboxrelay.Setup(t.Context(), s.config, s.db.DSN); err != nil {
		t.Fatal(err)
	}
	embedded.Start(t, s.config).AwaitReady(t)
	pruner, err := outboxrelay.NewPruner(s.config)
	if err != nil {
		t.Fatal(err)
	}
	exported := func(want int) func(context.Context) error {
		return func(context.Context) error {
			if got, err := testutil.GatherAndCount(registry, "outbox_relay_ready", "outbox_pruner_rows_deleted_total"); err != nil || got != want {
				return errors.Join(fmt.Errorf("%d series", got), err)
			}
			return nil
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- pruner.Run(ctx) }()
	wait.Until(t, embedded.Timeout, "both export metrics", exported(2))
	stop()
	if err := errors.Join(<-done, exported(1)(t.Context())); err != nil {
		t.Error(err)
	}
}

// onLog is a log that calls a function for each line.
type onLog func(line string)

func (f onLog) Write(line []byte) (int, error) {
	f(string(line))
	return len(line), nil
}

func TestFrozenSetupBlocksNoOtherSetup(t *testing.T) {
	t.Parallel()
	s := emptyShop(t)
	proxy, proxied := faultproxy.Before(t, s.db.DSN)
	frozen, stalled := s.config, make(chan struct{}, 1)
	frozen.Logger = slog.New(slog.NewTextHandler(onLog(func(line string) {
		if strings.Contains(line, "changed the database") {
			proxy.SetBoth(faultproxy.Faults{Stall: true})
			select {
			case stalled <- struct{}{}:
			default:
			}
		}
	}), nil))
	done := make(chan error, 1)
	go func() { done <- outboxrelay.Setup(t.Context(), frozen, proxied) }()
	select {
	case <-stalled:
	case err := <-done:
		t.Fatalf("the setup has ended: %v", err)
	}
	if err := outboxrelay.Setup(wait.Context(t, embedded.Timeout), s.config, s.db.DSN); err != nil {
		t.Error(err)
	}
	if err := <-done; err == nil || !strings.Contains(err.Error(), "lost the connection to PostgreSQL") {
		t.Errorf("the frozen setup returned %v", err)
	}
}
