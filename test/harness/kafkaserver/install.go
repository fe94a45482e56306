package kafkaserver

import (
	"context"
	"errors"
	"os/exec"

	"github.com/outbox-relay/outbox-relay/test/harness/maven"
)

// Prepare downloads the broker's jars and archives its classes if that has not been done, so that Start does not have to.
func Prepare(ctx context.Context, config Config) error {
	_, err := install(ctx, config.Version)
	return err
}

// installation is what a broker is started from.
type installation struct {
	java    string
	jars    string
	classes string // the JVM's flag for an archive of classes
}

func install(ctx context.Context, version string) (in installation, err error) {
	if in.java, err = exec.LookPath("java"); err != nil {
		return in, ErrNoJava
	}
	if version != "" {
		in.classes = "-Xshare:auto"
		in.jars, err = fetchOlder(ctx, version)
		return in, err
	}
	if in.jars, err = Fetch(ctx); err != nil {
		return in, err
	}
	in.classes, err = maven.Classes(ctx, in.java, in.jars, func(ctx context.Context, flag string) error {
		c, err := start(ctx, Config{}, in.java, in.jars, flag)
		if err != nil {
			return err
		}
		return errors.Join(c.Stop(ctx, 0), c.Close())
	})
	return in, err
}
