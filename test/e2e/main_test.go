// Package e2e tests the relay as a user runs it: the program itself, between a real PostgreSQL and a real Apache Kafka,
// with the faults that both meet in practice. Where the answers of a broker must be held back, there is one inside the
// test. What arrived is judged by package judge, which reads with another client library than the relay writes with.
//
// Tests of memory run one after the other, with the relay as users build it. In the others the relay has the race
// detector in it, and a race ends it and fails the test.
package e2e_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/outbox-relay/outbox-relay/test/harness/kafkatest"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
	"github.com/outbox-relay/outbox-relay/test/harness/proctest"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(proctest.WithShared(kafkatest.WithShared(pgtest.WithShared(m))))
}

// The exit codes, as the README promises them.
const (
	exitRestart     = 1 // starting again may help
	exitConfig      = 2 // the configuration must change
	exitHuman       = 3 // a person must decide
	exitUnconfirmed = 4 // stopped, and some of what was relayed comes again
)
