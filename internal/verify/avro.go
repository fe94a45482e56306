package verify

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math"
	"strings"

	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/router/registry"
	"github.com/outbox-relay/outbox-relay/schema"
)

// avroSchemas makes Avro rows and records comparable. What a consumer reads depends on the schema that a record's id names
// today. Several ids can name one schema, and after a registry has lost its data, an id can name another schema or none.
// So a value's id is replaced with the fingerprint of its schema. A key keeps its id, which decides its partition.
type avroSchemas struct {
	registry   *registry.Registry
	key, value *avroSide // nil unless that converter is avro
}

// avroSide has the schemas of either the keys or the values.
type avroSide struct {
	*registry.View
	isKey       bool
	fingerprint func(text string) fingerprint

	byID map[uint32]fingerprint
	// current has the ids with which the relay would send the rows today.
	current map[topicSchema]bool
	// unregistered has the fingerprints of the rows' schemas that their subjects lack.
	unregistered map[topicSchema]bool
}

// topicSchema is an id or a fingerprint in one topic.
type topicSchema struct {
	topic  string
	schema uint32
}

// incomparable names the parts of a record that may be correct although they differ from those of its row.
type incomparable struct{ key, value bool }

// newAvroSchemas returns nil without a registry.
func newAvroSchemas(r *registry.Registry, envelope Envelope) *avroSchemas {
	if r == nil {
		return nil
	}
	key, value := r.Views()
	s := &avroSchemas{registry: r}
	if key != nil {
		s.key = newAvroSide(key, NoEnvelope)
		s.key.isKey = true
	}
	if value != nil {
		s.value = newAvroSide(value, envelope)
	}
	return s
}

func newAvroSide(view *registry.View, envelope Envelope) *avroSide {
	return &avroSide{
		View:         view,
		fingerprint:  newFingerprinter(envelope).of,
		byID:         map[uint32]fingerprint{},
		current:      map[topicSchema]bool{},
		unregistered: map[topicSchema]bool{},
	}
}

func isFramed(data []byte) bool { return len(data) >= schema.FrameSize && data[0] == 0 }

func schemaID(framed []byte) uint32 { return binary.BigEndian.Uint32(framed[1:]) }

// keepsIDs is also true for use.latest.version, where a row's own schema says nothing about its record.
func (s *avroSide) keepsIDs() bool { return s.isKey || s.UsesLatest() }

// prepareRow completes the record of a row, which cannot be sent afterwards.
func (s *avroSchemas) prepareRow(ctx context.Context, rec *router.Record) error {
	if err := s.registry.Lookup(ctx, rec); err != nil {
		return err
	}
	s.key.prepareRow(rec.Topic, rec.Key, rec.KeySchema)
	s.value.prepareRow(rec.Topic, rec.Value, rec.ValueSchema)
	return nil
}

func (s *avroSide) prepareRow(topic string, data []byte, own *schema.Registered) {
	if own == nil || data == nil {
		return
	}
	id := schemaID(data)
	sum, known := s.byID[id]
	if !known {
		sum = s.fingerprint(own.Text)
	}
	if id == 0 {
		addSchema(s.unregistered, topic, uint32(sum))
	} else {
		s.byID[id] = sum
		addSchema(s.current, topic, id)
	}
	if !s.keepsIDs() {
		binary.BigEndian.PutUint32(data[1:], uint32(sum))
	}
}

// addSchema copies the topic, whose memory belongs to the row.
func addSchema(set map[topicSchema]bool, topic string, schema uint32) {
	if !set[topicSchema{topic, schema}] {
		set[topicSchema{strings.Clone(topic), schema}] = true
	}
}

// prepareRecord must follow the rows with which the record is compared. s may be nil.
func (s *avroSchemas) prepareRecord(ctx context.Context, topic string, rec *router.Record) (parts incomparable, err error) {
	if s == nil || rec.ID() == nil {
		return parts, nil
	}
	if rec.Key, parts.key, err = s.key.prepareRecord(ctx, topic, rec.Key); err != nil {
		return parts, err
	}
	rec.Value, parts.value, err = s.value.prepareRecord(ctx, topic, rec.Value)
	return parts, err
}

func (s *avroSide) prepareRecord(ctx context.Context, topic string, data []byte) (prepared []byte, isIncomparable bool, err error) {
	if s == nil || !isFramed(data) {
		return data, false, nil
	}
	id := schemaID(data)
	sum, err := s.resolve(ctx, id)
	switch {
	case err != nil:
		return nil, false, err
	case !s.keepsIDs():
		data = bytes.Clone(data)
		binary.BigEndian.PutUint32(data[1:], uint32(sum))
		return data, sum == deniedSchema, nil
	case sum == lostSchema || s.current[topicSchema{topic, id}]:
		return data, false, nil
	}
	return data, s.UsesLatest() || sum == deniedSchema || s.unregistered[topicSchema{topic, uint32(sum)}], nil
}

// resolve queries the registry once for each id that no row has.
func (s *avroSide) resolve(ctx context.Context, id uint32) (fingerprint, error) {
	if id == 0 || id > math.MaxInt32 { // No registry issues these.
		return lostSchema, nil
	}
	if sum, known := s.byID[id]; known {
		return sum, nil
	}
	switch text, err := s.SchemaByID(ctx, id); {
	case errors.As(err, new(*registry.DeniedError)): // The record may be another service's, which must not fail the audit.
		s.byID[id] = deniedSchema
	case err != nil:
		return lostSchema, err
	case text == "":
		s.byID[id] = lostSchema
	default:
		s.byID[id] = s.fingerprint(text)
	}
	return s.byID[id], nil
}

// readable returns the dead letter of a record whose schema the registry rejects.
func (s *avroSchemas) readable(rec router.Record) *router.Record {
	if rec.KeySchema != nil && rec.Key != nil {
		rec.Key = s.key.Readable(rec.Key, rec.KeySchema.Text)
	}
	if rec.ValueSchema != nil && rec.Value != nil {
		rec.Value = s.value.Readable(rec.Value, rec.ValueSchema.Text)
	}
	return &rec
}

// dependsOnVersion reports that a dead letter is encoded with whichever version was the latest at its time. s may be nil.
func (s *avroSchemas) dependsOnVersion(rec *router.Record) bool {
	depends := func(side *avroSide, data []byte) bool { return side != nil && side.UsesLatest() && isFramed(data) }
	return s != nil && (depends(s.key, rec.Key) || depends(s.value, rec.Value))
}
