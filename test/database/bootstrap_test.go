package database_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// separateBootstrap returns the option for a bootstrap server that can fail while the advertised broker keeps working.
func (r *rig) separateBootstrap(t *testing.T) (option string, fail func()) {
	proxy := faultproxy.New(t, r.bootstrap)
	return "-bootstrap.servers=" + proxy.Addr(), func() {
		proxy.Refuse(true)
		proxy.Cut(faultproxy.RST)
	}
}

func TestExactlyOnceResumesWithoutTheBootstrapServer(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	bootstrap, failBootstrap := r.separateBootstrap(t)
	p := r.stream(t, bootstrap, "-transactional.id=relay")
	r.insert(t, "r1")
	r.records(t, "r1")
	p.AwaitUnacked(t, 0)

	failBootstrap()
	r.db.Exec(t, `SELECT pg_terminate_backend(active_pid, 60000) FROM pg_replication_slots WHERE slot_name = $1`, r.db.Name)
	r.insert(t, "r2")
	if got := ids(r.records(t, "r2")); !slices.Equal(got, []string{"r1", "r2"}) {
		t.Errorf("got %v, want each event once", got)
	}
	p.Stop(t)
}

func TestStandbyTakesOverWithoutTheBootstrapServer(t *testing.T) {
	t.Parallel()
	for _, option := range []string{"-transactional.id=", "-transactional.id=relay"} {
		t.Run(option, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, outboxTable)
			bootstrap, failBootstrap := r.separateBootstrap(t)
			leader := r.stream(t, bootstrap, option)
			leader.AwaitReady(t)
			standby := r.launch(t, bootstrap, option).Listening(t)
			if _, err := procs.WaitStatus(wait.Context(t, patience), standby.Addr, "/availablez", http.StatusOK); err != nil {
				t.Fatal(err)
			}

			failBootstrap()
			leader.Stop(t)
			r.insert(t, "r1")
			r.records(t, "r1")
			standby.Stop(t)
			if log := standby.Stderr(); strings.Contains(log, "standby cannot") {
				t.Errorf("the standby took a healthy cluster for unreachable:\n%s", log)
			}
		})
	}
}

// This relay has not looked up any topic when the bootstrap server fails.
func TestIdleRelaySendsWithoutTheBootstrapServer(t *testing.T) {
	t.Parallel()
	r := newRig(t, outboxTable)
	var cluster *kfake.Cluster
	r.bootstrap, cluster = kafkatest.NewFake(t, 1, []string{topic})
	var requests atomic.Int32
	cluster.ControlKey(kmsg.Metadata.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		requests.Add(1)
		return nil, nil, false
	})
	bootstrap, failBootstrap := r.separateBootstrap(t)
	p := r.stream(t, bootstrap)
	wait.Until(t, patience, "a second metadata request shows that the first was answered", func(context.Context) error {
		if n := requests.Load(); n < 2 {
			return fmt.Errorf("%d requests", n)
		}
		return nil
	})
	failBootstrap()
	r.insert(t, "r1")
	r.records(t, "r1")
	p.Stop(t)
}
