package schema

import (
	"errors"
	"fmt"
)

// MaxTopicName is the length of Kafka's longest topic name.
const MaxTopicName = 249

// CheckTopicName refuses what Kafka would (org.apache.kafka.common.internals.Topic): before
// such an event is written, and before such a name gets into a request together with others.
func CheckTopicName(name string) error {
	switch {
	case name == "":
		return errors.New("the topic name is empty")
	case name == "." || name == "..":
		return fmt.Errorf("the topic name is %q", name)
	case len(name) > MaxTopicName:
		return fmt.Errorf("the topic name has %d characters, at most %d are allowed", len(name), MaxTopicName)
	}
	for _, c := range name {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '.', c == '_', c == '-':
		default:
			return fmt.Errorf("the topic name contains %q; only ASCII letters, digits, '.', '_' and '-' are allowed", c)
		}
	}
	return nil
}
