// Package outboxrelay runs the relay inside a Go program. The relay publishes the rows of a
// PostgreSQL outbox table to Kafka: at least once, and in commit order per key.
//
//	relay, err := outboxrelay.New(outboxrelay.Config{
//		DatabaseURL: "postgres://relay@db/shop",
//		Brokers:     []string{"kafka:9092"},
//	})
//	if err != nil {
//		return err
//	}
//	return relay.Run(ctx)
//
// With the same Config, [Setup] prepares the database and [NewPruner] deletes delivered rows. The
// outbox-relay and outbox-pruner binaries run the same code. Every replica of a service may use all
// three at once: one relay leads, and the others stand by.
//
// # Packages for applications
//
//   - outboxrelay, this package, embeds the setup, the relay and the pruner.
//   - [github.com/outbox-relay/outbox-relay/schema/outbox] writes events in the application's transaction.
//   - [github.com/outbox-relay/outbox-relay/schema/inbox] lets a consumer process each event once.
//   - [github.com/outbox-relay/outbox-relay/outboxtest] shows a test the records that the relay would send.
//   - [github.com/outbox-relay/outbox-relay/schema] has the column names, and the SQL of the inbox and the counters.
//
// All other packages of this module implement or test the relay, and are not meant for applications.
// The guide is docs/go.md.
package outboxrelay
