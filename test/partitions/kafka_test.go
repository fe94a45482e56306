package partitions_test

import (
	"net/http"
	"regexp"
	"testing"
)

func TestLeaderLosesKafka(t *testing.T) {
	forEachDirection(t, func(tr *trial, d direction) { leaderLosesBrokers(tr, d, tr.lab.brokers...) })
}

func TestLeaderLosesOneBroker(t *testing.T) {
	forEach(t, allVariants, func(tr *trial) { leaderLosesBrokers(tr, both, tr.lab.brokers[0]) })
}

func leaderLosesBrokers(tr *trial, d direction, brokers ...address) {
	leader, standby := tr.startLeader(), tr.startStandby()
	mark := leader.Mark()
	tr.cut(leader.host, d, brokers...)
	awaitFault := tr.throughout(notReadyBound, longFault, notReady(leader))
	tr.awaitWrites()
	tr.requireDelivery(kafkaTakeoverBound)
	tr.requireWarning(leader, mark, regexp.QuoteMeta(string(brokers[0])+":"+brokerPort))
	awaitFault()
	tr.must(responds(standby, "/readyz", http.StatusOK)(tr.Context()))
	tr.finish(leader)
}

func TestAllRelaysLoseKafka(t *testing.T) {
	forEach(t, allVariants, func(tr *trial) { allRelaysLoseBrokers(tr, tr.lab.brokers...) })
}

func TestAllRelaysLoseOneBroker(t *testing.T) {
	forEach(t, []variant{streaming, pollingTxn}, func(tr *trial) { allRelaysLoseBrokers(tr, tr.lab.brokers[0]) })
}

// The outage ends while the leader's connections are deep in TCP's backoff, so the standby notices that first.
func allRelaysLoseBrokers(tr *trial, brokers ...address) {
	leader, standby := tr.startLeader(), tr.startStandby()
	mark := leader.Mark()
	tr.cut(standby.host, both, brokers...)
	tr.cut(leader.host, both, brokers...)
	tr.throughout(notReadyBound, longFault, notReady(leader))()
	tr.requireWarning(leader, mark, regexp.QuoteMeta(string(brokers[0])+":"+brokerPort))
	tr.must(tr.finish(leader).ExactlyOnce())
	tr.requireNeverLed(standby)
}

func TestLoneRelayLosesKafka(t *testing.T) {
	forEach(t, bothModes, func(tr *trial) {
		leader := tr.startLeader()
		tr.cut(leader.host, inbound, tr.lab.brokers...)
		tr.throughout(notReadyBound, longFault, notReady(leader))()
		tr.must(tr.finish(leader).ExactlyOnce())
	})
}

// The standby without Kafka is alone with the free slot or lease until the leader has restarted.
func TestStandbyWithoutKafka(t *testing.T) {
	forEach(t, allVariants, func(tr *trial) {
		leader, standby := tr.startLeader(), tr.startStandby()
		tr.cut(standby.host, both, tr.lab.brokers...)
		leader.Stop(tr.t)
		tr.startRelay()
		tr.requireDelivery(kafkaTakeoverBound)
		tr.awaitStatus(standby, "/availablez", http.StatusServiceUnavailable)
		tr.must(tr.finish(standby).ExactlyOnce())
		tr.requireNeverLed(standby)
	})
}
