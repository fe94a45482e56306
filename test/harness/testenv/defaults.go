package testenv

import (
	"flag"
	"os"
	"testing"
)

// testsAtOnce is the default of -parallel. Tests with servers mostly wait, so more of them run at once than a small machine
// has cores. But each keeps servers and writers busy while it waits, so more than this slows all of them down.
const testsAtOnce = "6"

// init gives a plain go test the settings that the tests are made for. Flags and variables override them.
func init() {
	if !testing.Testing() {
		return
	}
	testing.Init()
	must(flag.Set("test.parallel", testsAtOnce))
	// rapid would draw a new seed for each run. It reads this variable later, because its import path sorts after this one.
	if os.Getenv("RAPID_SEED") == "" {
		must(os.Setenv("RAPID_SEED", "1"))
	}
}
