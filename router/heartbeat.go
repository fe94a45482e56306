package router

import (
	"fmt"

	"github.com/outbox-relay/outbox-relay/schema"
)

// Heartbeat builds the records that Debezium sends with heartbeat.interval.ms. It is not safe for concurrent use.
type Heartbeat struct {
	topic     string
	key       []byte
	keySchema *schema.Registered
	value     *schema.Encoder
}

func heartbeatSchema(name, field string, fieldType schema.Type) *schema.Schema {
	return &schema.Schema{
		Type:       schema.TypeStruct,
		Name:       "io.debezium.connector.common." + name,
		Version:    1,
		HasVersion: true,
		Fields:     []schema.Field{{Name: field, Schema: &schema.Schema{Type: fieldType}}},
	}
}

// NewHeartbeat prepares heartbeats for a topic. It fails if the key or value converter cannot write a struct.
func NewHeartbeat(o Options, topic string) (*Heartbeat, error) {
	key, err := o.KeyConverter.Bind(heartbeatSchema("ServerNameKey", "serverName", schema.TypeString))
	if err != nil {
		return nil, fmt.Errorf("key.converter cannot write heartbeats: %w", err)
	}
	value, err := o.ValueConverter.Bind(heartbeatSchema("Heartbeat", "ts_ms", schema.TypeInt64))
	if err != nil {
		return nil, fmt.Errorf("value.converter cannot write heartbeats: %w", err)
	}
	serverName := schema.Value{Type: schema.TypeString, Bytes: []byte(o.TopicPrefix)}
	encodedKey, _, err := key.Encode(schema.Value{Type: schema.TypeStruct, Items: []schema.Value{serverName}}, nil)
	if err != nil {
		return nil, fmt.Errorf("encode the heartbeat key: %w", err)
	}
	return &Heartbeat{topic: topic, key: encodedKey, keySchema: key.Registered(), value: value}, nil
}

// Record fills rec with the heartbeat for a time in Unix milliseconds. Heartbeats have no headers and go to partition 0.
func (h *Heartbeat) Record(nowMs int64, rec *Record) (err error) {
	rec.reset()
	rec.Topic, rec.Partition, rec.Timestamp = h.topic, 0, nowMs
	rec.Key, rec.KeySchema, rec.ValueSchema = h.key, h.keySchema, h.value.Registered()
	value := schema.Value{Type: schema.TypeStruct, Items: []schema.Value{{Type: schema.TypeInt64, Int: nowMs}}}
	rec.Value, rec.scratch, err = h.value.Encode(value, rec.scratch)
	return err
}
