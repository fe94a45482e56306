// Package verify audits delivery: it routes the rows of the outbox tables and compares the result
// with the committed records in Kafka. It writes to neither.
//
// Rows are hashed into a chunk of bounded size, and the topics are read once per chunk. One verdict
// byte per row outlives its chunk. If anything is wrong, a second scan of the same database snapshot
// turns those verdicts into ids and a repair command, or into the rows that a Redrive sends.
package verify

import (
	"cmp"
	"context"
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/kafka/kafkaread"
	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

// Row is an outbox row and the record that it routes to. It is valid only during a visit.
type Row struct {
	Table   *Table
	ID      []byte         // text of the id column
	Key     []byte         // text of the key column; nil for NULL
	Record  *router.Record // nil if the row cannot be routed
	Rank    int64          // rises with the table's order; rows may tie
	Txn     uint32         // the inserting transaction
	Created uint32         // Unix time in seconds; 0 if unknown
	Pending bool           // the relay may still deliver it; set only after AwaitDelivery

	// If Record is nil, one of these is what the relay would send to the dead-letter topic.
	InvalidTopic *router.Record // the record, if only its topic name is invalid
	DeadLetter   *router.Record // the row as JSON

	values []schema.Datum
}

// Source is one snapshot of the outbox tables.
type Source interface {
	// Scan visits the selected rows, in the same order on every call.
	Scan(ctx context.Context, visit func(*Row) error) error
	// AwaitDelivery waits, for a bounded time, until the relay has passed the snapshot.
	// It may be called during a Scan.
	AwaitDelivery(ctx context.Context) error
	// Count returns how many rows of a table meet an SQL condition, whether or not they are selected.
	Count(ctx context.Context, table *Table, condition string) (int, error)
}

// Kafka is the part of kafkaread.Reader that an audit uses.
type Kafka interface {
	Partitions(ctx context.Context, topic string) ([]kafkaread.Partition, error)
	TopicConfig(ctx context.Context, topic string, names ...string) (map[string]string, error)
	Offsets(ctx context.Context, p kafkaread.Partition) (kafkaread.Range, error)
	Read(ctx context.Context, p kafkaread.Partition, offsets kafkaread.Range, visit func(kafkaread.Record) error) error
}

// Progress counts the work done so far. Rows and records count each time they are read.
type Progress struct {
	Rows    int
	Records int
	Waiting bool // for the relay to catch up
}

func (p Progress) String() string {
	text := fmt.Sprintf("read %d rows and %d records", p.Rows, p.Records)
	if p.Waiting {
		text += "; waiting for the relay to catch up"
	}
	return text
}

// Config describes an audit.
type Config struct {
	Source          Source
	Kafka           Kafka
	DeadLetterTopic string
	Connector       string // the name in this relay's dead letters
	// EventColumns identify an unroutable row in a dead letter, together with its id and key.
	EventColumns []string
	// EventTime says that record timestamps come from a column, not from the producer's clock.
	EventTime bool
	Envelope  Envelope
	// Command is the program and its options, to which the report appends those of -resend.
	Command   []string
	OrderBy   string         // -snapshot.order.by, which Command lacks
	Progress  func(Progress) // optional
	ChunkRows int            // 0 for the default
}

const (
	defaultChunkRows = 2_600_000 // about 170 MB with the lookup table
	progressEvery    = 1 << 14   // rows or records

	// MemoryLimit is the Go memory limit that leaves room for a default chunk and stays below 256 MB in total.
	MemoryLimit = 200 << 20
)

// audit is the state of one Run.
type audit struct {
	cfg         Config
	hasher      hasher
	chunk       chunk
	topics      map[string]*topic
	targets     []target
	verdicts    []verdict      // of the finished chunks' rows, in scan order
	differences map[int]digest // Kafka's version of the first different rows, by scan order
	scanOrder   uint64         // checksum of the ids in scan order
	awaited     bool
	progress    Progress
	located     locator

	// For a Redrive; otherwise nil.
	census *census
	// staleEnds has the resent events that end a stale key, by scan order, and whether that key has a dead letter.
	staleEnds map[int]bool
}

var errNoRows = replication.Configuration.Problem("condition",
	"no outbox row matches the condition, so there is nothing to compare; events whose rows were deleted cannot be verified")

// Run performs the audit. An error means that it could not be completed.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	a := newAudit(cfg)
	if err := a.compare(ctx); err != nil {
		return nil, err
	}
	return a.report(ctx)
}

func newAudit(cfg Config) *audit {
	return &audit{
		cfg:         cfg,
		hasher:      newHasher(cfg.Envelope),
		chunk:       newChunk(cmp.Or(cfg.ChunkRows, defaultChunkRows)),
		topics:      map[string]*topic{},
		differences: map[int]digest{},
	}
}

// compare gives each row its verdict.
func (a *audit) compare(ctx context.Context) error {
	if err := a.cfg.Source.Scan(ctx, func(row *Row) error { return a.addRow(ctx, row) }); err != nil {
		return err
	}
	if len(a.chunk.events) == 0 {
		return errNoRows
	}
	return a.compareChunk(ctx)
}

func (a *audit) addRow(ctx context.Context, row *Row) error {
	if a.chunk.full() {
		if err := a.compareChunk(ctx); err != nil {
			return err
		}
	}
	a.count(&a.progress.Rows)
	a.scanOrder = a.hasher.chain(a.scanOrder, row.ID)
	t, err := a.topicOf(ctx, row)
	if err != nil {
		return err
	}
	t.noteRow(row)
	a.located = a.located.withRow(len(a.verdicts)+len(a.chunk.events)+1, row)
	e := event{rank: row.Rank, txn: row.Txn, created: row.Created, target: t.targetOf(row.Record)}
	if a.cfg.DeadLetterTopic != "" {
		e.deadLetter = a.deadLetterOf(row)
	}
	if row.Record == nil {
		// Rows without an id get distinct hashes that match no dead letter.
		e.id = a.scanOrder
		if row.ID != nil {
			e.id = a.hasher.id(row.ID)
		}
		a.chunk.add(e)
		return nil
	}
	id := row.Record.ID()
	if id == nil {
		return replication.Configuration.Problem("condition",
			"records for topic %s have no id header, so they cannot be matched with rows; a transform probably removes it", t.Topic)
	}
	e.id, e.content = a.hasher.id(id), a.hasher.content(row.Record)
	e.key = a.hasher.key(t, row.Record.Key)
	if row.Record.Key == nil {
		e.key = e.id // records without a key have no order among them
	}
	if a.find(t, e.id) >= 0 {
		return replication.Configuration.Problem("condition",
			"several rows for topic %s have the id %q, so records cannot be matched with rows; exclude them in the condition, or verify one table at a time", t.Topic, row.ID)
	}
	a.chunk.add(e)
	return nil
}

// find returns the index of a topic's event in the chunk, or -1.
func (a *audit) find(t *topic, id uint64) int {
	for i := range a.chunk.withID(id) {
		if a.targets[a.chunk.events[i].target].topic == t {
			return i
		}
	}
	return -1
}

// compareChunk gives each row of the chunk its verdict, and empties the chunk.
func (a *audit) compareChunk(ctx context.Context) error {
	for _, t := range a.topics {
		t.rewind()
	}
	if err := a.readTopics(ctx); err != nil {
		return err
	}
	suspects := a.findSuspects()
	if a.chunk.hasAbsent() || len(suspects) > 0 {
		if err := a.catchUp(ctx); err != nil {
			return err
		}
		suspects = a.findSuspects()
	}
	if a.chunk.hasAbsent() || a.census != nil {
		if err := a.readDeadLetters(ctx); err != nil {
			return err
		}
	}
	verdicts := a.judgeChunk()
	if err := a.markStale(ctx, suspects, verdicts); err != nil {
		return err
	}
	a.verdicts = append(a.verdicts, verdicts...)
	a.chunk.reset()
	return nil
}

// catchUp waits for the relay and reads what it has sent meanwhile. Waiting only when a record is
// absent or out of order spares a clean audit the wait for an idle Debezium, which never confirms the end of the WAL.
func (a *audit) catchUp(ctx context.Context) error {
	if a.awaited {
		return nil
	}
	a.awaited = true
	if a.cfg.Progress != nil {
		a.cfg.Progress(Progress{Rows: a.progress.Rows, Records: a.progress.Records, Waiting: true})
	}
	if err := a.cfg.Source.AwaitDelivery(ctx); err != nil {
		return err
	}
	return a.readTopics(ctx)
}

func (a *audit) count(counter *int) {
	*counter++
	if *counter%progressEvery == 1 && a.cfg.Progress != nil {
		a.cfg.Progress(a.progress)
	}
}
