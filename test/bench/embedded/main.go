// Command embedded runs several relays in one process, so that the benchmark can measure their memory.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"golang.org/x/sync/errgroup"

	outboxrelay "github.com/outbox-relay/outbox-relay"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "embedded:", err)
		os.Exit(1)
	}
}

func run() error {
	relays := flag.Int("relays", 1, "`number` of relays")
	url := flag.String("database.url", "", "connection `URL`")
	brokers := flag.String("bootstrap.servers", "", "comma-separated `brokers`")
	slot := flag.String("slot.name", "", "the first relay's `slot`; the others add a number")
	publication := flag.String("publication.name", "", "`publication` of all relays")
	prefix := flag.String("topic.prefix", "", "`prefix` of the topics")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	group, ctx := errgroup.WithContext(ctx)
	for i := range *relays {
		name := *slot
		if i > 0 {
			name = fmt.Sprintf("%s_%d", name, i)
		}
		relay, err := outboxrelay.New(outboxrelay.Config{DatabaseURL: *url, Brokers: strings.Split(*brokers, ","), Options: map[string]string{
			"slot.name":               name,
			"slot.recover":            "true",
			"publication.name":        *publication,
			"route.topic.replacement": *prefix + "${routedByValue}",
		}})
		if err != nil {
			return err
		}
		group.Go(func() error { return relay.Run(ctx) })
	}
	return group.Wait()
}
