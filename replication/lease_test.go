package replication

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestLeaseProofs(t *testing.T) {
	t.Parallel()
	began := time.Now()
	clock := serverClock{local: began, server: began.Add(-time.Hour).Truncate(time.Microsecond)}
	at := func(seconds int) time.Time { return began.Add(time.Duration(seconds) * time.Second) }
	stamp := func(seconds int) uint64 { return uint64(clock.server.UnixMicro() + int64(seconds)*1e6 - postgresEpoch) }
	tests := []struct {
		name   string
		events func(*lease)
		want   float64 // seconds until the end, by 30 s
	}{
		{"a message counts from when it was sent", func(l *lease) { l.data(stamp(5)) }, 9.5},
		{"but not from the future", func(l *lease) { l.data(stamp(3600)) }, 34.5},
		{"nothing counts after a request", func(l *lease) {
			l.data(stamp(1))
			l.data(stamp(1))
			l.keepalive(stamp(5), true)
			l.data(stamp(9))
		}, 5.5},
		{"nor does the message just before it", func(l *lease) {
			l.data(stamp(3))
			l.keepalive(stamp(9), false)
			l.settle(at(9), false)
			l.keepalive(stamp(9), true)
		}, 7.5},
		{"until the request is answered", func(l *lease) {
			l.keepalive(stamp(5), true)
			l.keepalive(stamp(9), false)
		}, 13.5},
		{"a request cuts a probe's lease short", func(l *lease) {
			l.data(stamp(4))
			l.data(stamp(4))
			l.probed(at(5), at(5))
			l.keepalive(stamp(5), true)
		}, 8.5},
		{"a probe while the updates are not acknowledged", func(l *lease) { l.probed(at(8), at(1)) }, 10},
		{"a probe after a short interruption", func(l *lease) {
			l.interrupted = true
			l.probed(at(5), at(5))
		}, 11},
		{"probes after a long one", func(l *lease) {
			l.interrupted = true
			l.probed(at(8), at(8))
			l.probed(at(17), at(17))
		}, 6},
		{"until the walsender has survived a timeout", func(l *lease) {
			l.interrupted = true
			l.probed(at(8), at(8))
			l.probed(at(18), at(18))
		}, 24},
	}
	for _, test := range tests {
		l := newLease(senderTimeout, clock)
		test.events(&l)
		l.settle(at(30), false)
		if got := l.until.Sub(began).Seconds(); got != test.want {
			t.Errorf("%s: the lease ends after %v s, want %v s", test.name, got, test.want)
		}
	}
}

func TestPausedReaderDoesNotCountItsLastMessage(t *testing.T) {
	t.Parallel()
	began := time.Now()
	l := newLease(senderTimeout, serverClock{local: began, server: time.UnixMicro(postgresEpoch)})
	l.data(3e6)
	l.data(9e6)
	l.settle(began.Add(10*time.Second), true)
	if got, want := l.until.Sub(began), 7500*time.Millisecond; got != want {
		t.Errorf("the lease ends after %s, want %s", got, want)
	}
}

func TestSenderTimeoutRespectsTheUser(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	db.Exec(t, `CREATE ROLE `+db.Name+` LOGIN REPLICATION`)
	tests := []struct {
		sql        string
		parameters map[string]string
		want       time.Duration
	}{
		{want: senderTimeout},
		{sql: `ALTER DATABASE ` + db.Name + ` SET wal_sender_timeout = '1min'`, want: time.Minute},
		{sql: `ALTER ROLE ` + db.Name + ` SET wal_sender_timeout = 0`, want: 0},
		{sql: `ALTER ROLE ` + db.Name + ` IN DATABASE ` + db.Name + ` SET wal_sender_timeout = '1h'`, want: time.Hour},
		{parameters: map[string]string{"wal_sender_timeout": "45s"}, want: 45 * time.Second},
		{parameters: map[string]string{"options": "-c wal_sender_timeout=2min"}, want: 2 * time.Minute},
	}
	for _, test := range tests {
		db.Exec(t, test.sql)
		link, err := Connect(t.Context(), &Config{Connect: func() (*pgx.ConnConfig, error) {
			config, err := pgx.ParseConfig(db.DSN)
			if err != nil {
				return nil, err
			}
			config.User = db.Name
			for name, value := range test.parameters {
				config.RuntimeParams[name] = value
			}
			return config, nil
		}})
		if err != nil {
			t.Fatal(err)
		}
		sender, err := link.configureWalsender(t.Context())
		link.Close()
		if err != nil || sender.timeout != test.want {
			t.Errorf("after %q with %v, the timeout is %s, want %s: %v", test.sql, test.parameters, sender.timeout, test.want, err)
		}
	}
}

func TestWaitingForTheNextRejectionIsNoInterruption(t *testing.T) {
	t.Parallel()
	for age, want := range map[time.Duration]bool{0: false, time.Minute: true} {
		rejectedAt := time.Now().Add(-age)
		s := &Stream{wire: new(wire), interval: time.Minute / 2, contact: contact{paused: true}, redial: redial{rejectedAt: rejectedAt, failedAt: rejectedAt}}
		s.wire.touch(rejectedAt) // an earlier probe has counted it
		if s.probeFailed(); s.lease.interrupted != want {
			t.Errorf("%s after a rejection, the probes count as interrupted: %t", age, s.lease.interrupted)
		}
	}
}
