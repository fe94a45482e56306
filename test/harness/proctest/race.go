package proctest

import "os"

// EnvRace is the environment variable that turns the race detector on in the relays of suites that call DetectRaces.
// make race sets it. Such a relay needs several times the CPU.
const EnvRace = "OUTBOX_TEST_RACE"

// RaceEnabled reports whether EnvRace is set.
func RaceEnabled() bool { return os.Getenv(EnvRace) != "" }

// launchFlags are the flags of go build for the relays that Launch starts.
var launchFlags []string

// DetectRaces makes Launch use the race detector if EnvRace is set. A suite calls it in TestMain.
func DetectRaces() {
	if RaceEnabled() {
		launchFlags = []string{"-race"}
	}
}
