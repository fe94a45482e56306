package partitions_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
)

func exited(p *program) func(context.Context) error {
	return func(context.Context) error {
		if p.Running() {
			return errors.New("it is running")
		}
		return nil
	}
}

// The relay vanishes while its snapshot waits for Kafka with more rows to come than the sockets buffer.
func TestLeaderVanishesDuringSnapshot(t *testing.T) {
	forEach(t, []variant{streaming}, func(tr *trial) {
		earlier := tr.startLeader() // a first start would poll instead
		tr.stopWriting()
		tr.Exec(fmt.Sprintf(`INSERT INTO outbox (id, aggregatetype, aggregateid, type, payload)
			SELECT gen_random_uuid(), '%s', gen_random_uuid(), 'Changed', jsonb_build_object('version', 1, 'filler', repeat('x', 8000))
			FROM generate_series(1, 2000)`, tr.AggregateType("public")))
		tr.AwaitDelivery()
		earlier.Stop(tr.t)
		const unreachable = string(postgres) + ":1"
		first := tr.startRelay("-snapshot.mode", "always", "-max.queue.size", "10", "-bootstrap.servers", unreachable)
		tr.eventually("the snapshot waits", tr.holds(`SELECT EXISTS (SELECT FROM pg_stat_activity WHERE query = '-- heartbeat')`))
		tr.cut(first.host, both, postgres)
		second := tr.startRelay("-snapshot.mode", "always")
		tr.within(lockBound, "it holds no lock", tr.holds(`SELECT NOT EXISTS (
			SELECT FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE client_addr = '`+string(first.host.addr)+`')`))
		tr.requireBackendsEnd(first.host)
		tr.eventually("the successor is ready", responds(second, "/readyz", http.StatusOK))
		tr.RequireDelivered()
	})
}
