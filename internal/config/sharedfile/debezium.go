package sharedfile

import "regexp"

var (
	// startsAsJSON matches an object, or a list of objects, after any comments.
	startsAsJSON = regexp.MustCompile(`^(\s*(#|//).*\n)*[\s\[]*\{`)
	// debeziumLine matches a key or class that only a connector, a Connect worker or Debezium Server has, outside a comment.
	debeziumLine = regexp.MustCompile(`(?m)^[^#\n]*(` +
		`connector\.class|PostgresConnector|outbox\.EventRouter|KafkaConnect|` +
		`debezium\.(source|sink|format|transforms)|DEBEZIUM_(SOURCE|SINK|FORMAT|TRANSFORMS)|` +
		`plugin\.path|\bgroup\.id\b|(offset|config|status)\.storage|CONFIG_STORAGE_TOPIC|\bCONNECT_[A-Z])`)
)

// looksLikeDebezium only chooses an error message. The exact rule is in the importer, which the pruner does not
// link because it depends on the Kafka client.
func looksLikeDebezium(content []byte) bool {
	return startsAsJSON.Match(content) || debeziumLine.Match(content)
}
