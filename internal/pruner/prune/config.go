package prune

import (
	"cmp"
	"context"
	"io"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/rs/zerolog"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/pruner/catalog"
)

// Slot is a slot whose reader must have confirmed a row.
type Slot struct {
	Name        string
	Publication string // with which it is read
}

// Inbox configures the cleanup of consumers' inbox tables, whose rows are deleted by age alone.
type Inbox struct {
	Tables    []dbstate.Name
	Column    string
	Retention time.Duration
}

// Defaults for the timeouts in Config.
const (
	DefaultLockTimeout      = 500 * time.Millisecond
	DefaultStatementTimeout = time.Minute
)

// Config configures a Pruner.
type Config struct {
	Connect  func(ctx context.Context) (*pgx.Conn, error)
	Tables   []dbstate.Name // outbox tables, by name
	Matching Matching
	Fallback *RelayedTables  // nil unless Tables was assumed for a user who listed none
	Relay    *RelaySelection // nil unless a shared file shows it
	Inbox    Inbox
	Slots    []Slot
	State    dbstate.Name // table with the ledgers
	Progress catalog.Progress

	Retention    time.Duration
	AgeBy        AgeSource      // defaults to ByObserved
	TimeColumn   string         // for ByColumn
	Zone         *time.Location // of timestamp and date columns; nil if not configured
	AssumeBefore time.Time      // the operator asserts that older rows were delivered; zero for none

	Partitions PartitionAction // defaults to Keep
	Ahead      int             // future partitions to maintain
	// TrimPartitions deletes expired rows from partitions that have not expired yet.
	TrimPartitions bool

	BatchPages       int           // maximum pages per transaction; 0 for a stride
	BatchSize        int           // maximum rows per transaction; 0 for no limit
	Pause            time.Duration // minimum delay after a transaction that deleted rows
	ConfirmTimeout   time.Duration // how long a pass waits for the relays
	LockTimeout      time.Duration
	StatementTimeout time.Duration

	Interval time.Duration // between two passes of the daemon
	Once     bool
	DryRun   bool

	Metrics *Metrics
	Log     zerolog.Logger
	Out     io.Writer // for the report of a dry run
}

func (c *Config) setDefaults() {
	c.AgeBy = cmp.Or(c.AgeBy, ByObserved)
	c.Partitions = cmp.Or(c.Partitions, Keep)
	c.LockTimeout = cmp.Or(c.LockTimeout, DefaultLockTimeout)
	c.StatementTimeout = cmp.Or(c.StatementTimeout, DefaultStatementTimeout)
}

func (c *Config) zone() *time.Location { return cmp.Or(c.Zone, time.UTC) }

// names are those of the slots.
func (c *Config) names() []string {
	names := make([]string, len(c.Slots))
	for i, s := range c.Slots {
		names[i] = s.Name
	}
	return names
}
