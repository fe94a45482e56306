package polling

import (
	"context"

	"github.com/jackc/pglogrepl"

	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/progress/checkpoint"
	"github.com/outbox-relay/outbox-relay/schema"
)

// Mode is how a table is relayed.
type Mode = progress.Mode

// The values of Mode, as the progress table stores them.
const (
	NoMode  = progress.NoMode // there is no progress row
	Polls   = progress.Polls
	Streams = progress.Streams
)

// RecoveryCause says why a recovery started.
type RecoveryCause = progress.RecoveryCause

// The causes of a recovery.
const (
	SlotMissing     = progress.SlotMissing
	SlotLost        = progress.SlotLost
	SlotAhead       = progress.SlotAhead
	SlotRecreated   = progress.SlotRecreated
	RowsNotStreamed = progress.RowsNotStreamed
)

// RecoveryStarted is the error that ends a streaming session after the switch to polling.
type RecoveryStarted = checkpoint.RecoveryStarted

// CheckpointStatus says how well a streaming relay is prepared for the loss of its slot.
type CheckpointStatus = checkpoint.Status

// ErrModeChanged is returned by Open and Cross when the progress table names the other mode.
// The caller should call ModeOf again.
var ErrModeChanged = progress.ErrModeChanged

// ErrNoCheckpoint is returned by CheckRecovery until a relay has run with Config.Recover.
var ErrNoCheckpoint = checkpoint.ErrNoCheckpoint

// ModeOf asks the progress table. All rows of a relay say the same.
func ModeOf(ctx context.Context, cfg Config) (Mode, error) {
	return progress.ModeOf(ctx, cfg)
}

// Recover switches to polling if the slot is unusable, and returns why. It also drops such a
// slot. It returns no cause if the slot is usable, the tables are already polled, or there is no
// checkpoint yet. If the tables may lack events, it returns an error of class Human.
func Recover(ctx context.Context, cfg Config) (RecoveryCause, error) {
	return checkpoint.Recover(ctx, cfg)
}

// CheckRecovery returns nil if a lost slot can be recovered or, while the slot is usable, if nothing
// speaks against recovering a later loss. The error has the reason SlotLost if the next start
// would exit despite a usable slot. It changes nothing.
func CheckRecovery(ctx context.Context, cfg Config) error {
	return checkpoint.CheckRecovery(ctx, cfg)
}

// Crossing connects a WAL stream with the progress table. It filters out the rows that polling
// has delivered, and records the stream's progress as positions from which polling can continue.
//
// The stream's goroutine calls Done. Either Leave or Checkpoint may run beside it.
//
// Deprecated: It cannot limit what the stream confirms. Embed the relay with package outboxrelay instead.
type Crossing struct{ inner *checkpoint.Session }

// Cross begins a relay's turn to read the WAL. It must be called after the stream has started,
// which only one relay's can, and before its first row. With Config.Recover, it returns a
// *RecoveryStarted if the slot may lack events.
//
// Deprecated: See Crossing.
func Cross(ctx context.Context, cfg Config) (*Crossing, error) {
	stream, err := checkpoint.Describe(ctx, cfg)
	if err != nil {
		return nil, err
	}
	inner, err := checkpoint.Open(ctx, cfg, stream)
	if err != nil {
		return nil, err
	}
	return &Crossing{inner}, nil
}

// Close closes the connection. It does nothing for a nil Crossing.
func (c *Crossing) Close() {
	if c != nil {
		c.inner.Close()
	}
}

// Past reports whether a stream from this position has nothing that was polled.
func (c *Crossing) Past(confirmed pglogrepl.LSN) bool {
	return c.inner.Past(confirmed)
}

// Done notes a row of the transaction that committed at lsn, and reports whether polling has
// already delivered it.
func (c *Crossing) Done(rel *schema.Relation, values []schema.Datum, lsn pglogrepl.LSN) (bool, error) {
	return c.inner.Delivered(rel, values, lsn)
}

// Checkpoint keeps the progress rows current while the stream runs. It requires Config.Recover.
// confirmed must return the position up to which this stream's events are acknowledged.
//
// It returns nil when ctx is done. Any error, which may be a *RecoveryStarted, must end the session.
func (c *Crossing) Checkpoint(ctx context.Context, confirmed func() pglogrepl.LSN, observe func(CheckpointStatus)) error {
	return c.inner.Run(ctx, confirmed, observe)
}

// Leave prepares the switch to polling. It waits for the transactions that are writing to the
// outbox, and returns a WAL position after all of them: once the stream has passed it, it may
// end. waiting is called periodically with the number of transactions left.
func (c *Crossing) Leave(ctx context.Context, waiting func(transactions int)) (pglogrepl.LSN, error) {
	return c.inner.Barrier(ctx, waiting)
}

// Finish switches to polling. The stream must have ended after the position that Leave
// returned, and all of its events must be acknowledged.
func (c *Crossing) Finish(ctx context.Context) error {
	return c.inner.SwitchToPolling(ctx)
}
