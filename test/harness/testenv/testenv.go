// Package testenv makes a test program independent of the shell that started it. Tests import it for that effect, most of
// them through package need.
package testenv

import (
	"os"
	"os/signal"
	"strings"
	"syscall"
)

func init() {
	unsetConnectionVariables()
	// Debian installs PgBouncer here, and leaves the directory out of an ordinary user's PATH.
	must(os.Setenv("PATH", os.Getenv("PATH")+string(os.PathListSeparator)+"/usr/sbin"))
	// Child processes inherit an ignored signal, as under nohup, but not a handler that discards it.
	for _, inherited := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
		if signal.Ignored(inherited) {
			signal.Notify(make(chan os.Signal, 1), inherited)
		}
	}
}

// unsetConnectionVariables removes libpq's variables, which would fill in whatever a test's connection string leaves out.
func unsetConnectionVariables() {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "PG") {
			must(os.Unsetenv(name))
		}
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
