package health

import (
	"errors"
	"time"
)

// ErrKafkaUnchecked is a standby's result until its first check of Kafka has ended.
var ErrKafkaUnchecked = errors.New("the connection to Kafka has not been checked yet")

// availabilityProblem returns the text for /availablez, or "" if the relay is ready, only waits for PostgreSQL to
// decode its WAL or for its own polled snapshot, or is a standby that can take over. It needs the readiness that Evaluate has filled in.
func (s *Status) availabilityProblem(maxAge time.Duration) string {
	const cannotTakeOver = "standby cannot take over: "
	switch {
	case s.Ready, s.OnlyProblemIs(s.Behind): // no other relay would receive the WAL sooner
		return ""
	case s.OnlyProblemIs(s.longSnapshotProblem(maxAge)): // a restart could only begin that snapshot again
		return ""
	case s.State != PhaseWaitingForSlot:
		return s.NotReady
	case s.Unreachable != "":
		return cannotTakeOver + s.Unreachable
	case s.Catalog.Tables != "":
		return cannotTakeOver + s.Catalog.Tables
	case s.StandbyKafka != nil:
		return cannotTakeOver + s.StandbyKafka.Error()
	}
	return ""
}

// CheckingKafka reports that a standby is unavailable only because its first check of Kafka has not ended.
func (s *Status) CheckingKafka() bool {
	return s.Unreachable == "" && s.Catalog.Tables == "" && errors.Is(s.StandbyKafka, ErrKafkaUnchecked)
}
