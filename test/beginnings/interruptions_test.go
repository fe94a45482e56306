package beginnings_test

import (
	"context"
	"sync"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/beginnings"
	"github.com/outbox-relay/outbox-relay/test/harness/faultproxy"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
)

// interruptions stops the programs at a durable step. It needs no list of those steps: while an interruption is pending,
// it reads the durable state before each response that the programs get. When the chosen change has happened, it withholds
// all responses until the round has caused the fault.
type interruptions struct {
	dsn      string
	happened int // only the round uses it

	mu      sync.Mutex
	conn    *pgx.Conn
	pending []beginnings.Interruption
	state   durableState
	steps   int           // since the previous interruption
	resume  chan struct{} // not nil while responses are withheld for pending[0]
}

// durableState is what the programs keep in PostgreSQL, without the values that change merely with time.
type durableState struct {
	slots        string
	publications string
	progress     string
}

func watchDurableSteps(t *testing.T, d *database) *interruptions {
	i := &interruptions{dsn: d.server.DSN(databaseName)}
	d.link.BeforeIdleResponse(func() {
		if resume := i.observe(t.Context()); resume != nil {
			<-resume
		}
	})
	return i
}

func (i *interruptions) add(ctx context.Context, interruption beginnings.Interruption) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	var err error
	if len(i.pending) == 0 {
		i.state, err = i.read(ctx)
	}
	i.pending = append(i.pending, interruption)
	return err
}

// observe returns a channel to wait for, or nil if the response may pass.
func (i *interruptions) observe(ctx context.Context) <-chan struct{} {
	i.mu.Lock()
	defer i.mu.Unlock()
	if len(i.pending) == 0 || i.resume != nil {
		return i.resume
	}
	state, err := i.read(ctx)
	if err != nil || state == i.state { // after an error, as at the end of the round, the next response finds the change
		return nil
	}
	next := i.pending[0]
	// An interruption at the slot's creation takes the next step if the slot exists already.
	if (next.AtSlot && state.slots != "") || (!next.AtSlot && i.steps == next.After) {
		i.resume = make(chan struct{})
	}
	i.state = state
	i.steps++
	return i.resume
}

func (i *interruptions) read(ctx context.Context) (state durableState, err error) {
	if i.conn == nil || i.conn.IsClosed() {
		if i.conn, err = pgx.Connect(ctx, i.dsn); err != nil {
			return state, err
		}
	}
	var hasProgress bool
	err = i.conn.QueryRow(ctx, `SELECT
		array(SELECT slot_name FROM pg_replication_slots WHERE confirmed_flush_lsn IS NOT NULL AND NOT temporary ORDER BY 1)::text,
		array(SELECT (pubname, obj_description(oid, 'pg_publication'), (SELECT count(*) FROM pg_publication_rel WHERE prpubid = p.oid))::text
			FROM pg_publication p WHERE pubname = 'outbox_relay')::text,
		to_regclass('outbox_relay') IS NOT NULL`).Scan(&state.slots, &state.publications, &hasProgress)
	if state.slots == "{}" {
		state.slots = ""
	}
	if err != nil || !hasProgress {
		return state, err
	}
	err = i.conn.QueryRow(ctx, `SELECT array(SELECT (outbox::oid, mode, fresh, owner, done, array(SELECT jsonb_object_keys(state)))::text
		FROM outbox_relay ORDER BY 1)::text`).Scan(&state.progress)
	return state, err
}

// due returns the interruption for which the responses are withheld.
func (i *interruptions) due() (_ beginnings.Interruption, found bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.resume == nil {
		return beginnings.Interruption{}, false
	}
	return i.pending[0], true
}

// release lets the responses pass again.
func (i *interruptions) release() {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.resume != nil {
		close(i.resume)
		i.resume, i.pending, i.steps = nil, i.pending[1:], 0
	}
}

// cancelPending forgets the interruptions whose step has not come.
func (i *interruptions) cancelPending() {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.resume != nil {
		i.pending = i.pending[:1]
	} else {
		i.pending = nil
	}
}

func (i *interruptions) close() {
	i.cancelPending()
	i.release()
	i.disconnect()
}

func (i *interruptions) disconnect() {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.conn != nil {
		closeConn(i.conn)
	}
}

// interruptIfDue causes the fault for which the programs are waiting.
func (r *round) interruptIfDue() {
	interruption, due := r.interruptions.due()
	if !due {
		return
	}
	defer r.interruptions.release()
	r.interruptions.happened++
	r.note("interruption %s; the state is %+v", interruption, r.interruptions.state)
	r.write(interruption.Writes)

	switch interruption.Fault {
	case beginnings.Delay:
	case beginnings.Kill:
		r.signal(syscall.SIGKILL, relayRole, commandRole)
		r.database.link.Cut(faultproxy.RST)
	case beginnings.Terminate:
		r.signal(syscall.SIGTERM, relayRole, commandRole)
	case beginnings.Cut:
		r.database.link.Cut(faultproxy.RST)
	case beginnings.RestartPostgres:
		r.database.link.Cut(faultproxy.RST) // the shutdown would wait for a relay that gets no responses
		r.restartPostgres(pgserver.Fast)
	case beginnings.CrashPostgres:
		r.restartPostgres(pgserver.Immediate)
	}
}

func (r *round) restartPostgres(mode pgserver.Mode) {
	r.database.link.Refuse(true)
	r.database.restart(mode)
	r.interruptions.disconnect()
	r.application.close()
	r.database.link.Cut(faultproxy.RST)
	r.database.link.Heal()
}
