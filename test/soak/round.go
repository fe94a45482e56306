package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/judge"
	"github.com/outbox-relay/outbox-relay/test/harness/load"
	"github.com/outbox-relay/outbox-relay/test/harness/procs"
	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// round is one run of a plan, with a database, a slot and topics of its own.
type round struct {
	stand *stand
	plan  plan
	name  string // of database and slot
	types []string

	relay    *relay
	standby  *relay // only in a deployment; either may be the leader
	pruner   *procs.Proc
	consumer *judge.Consumer
	past     []judge.Committed // the table before the volume was put back; nil if it never was
	hiding   *hiding           // nil unless an action hid rows from the stream
	report   judge.Report
	stale    []string // keys that do not end on their newest event
	repairs  int      // duplicates that follow an older event of their key

	// These are used in a round with redrives.
	second         *relay
	secondConsumer *judge.Consumer
	outputs        []*output // of the relay, and then of the second one
	redriven       int       // dead letters

	sendsAddedColumn atomic.Bool // relays are started with its option

	polls           atomic.Bool // the mode in which relays are started
	listsRetired    atomic.Bool // they are also given the old table of a swap
	listsPartitions atomic.Bool // or the first partition of each table
	skipsRows       atomic.Bool // they are started with skipExistingRows
	interventions   int         // of the operator
	followed        []string    // the advice that the operator has executed
	tookSnapshot    bool        // on a relay's advice
	recoveries      int         // of the slot, as logged
	pruned          int         // rows that are no longer in the table at the end

	ignoreMemory bool
	unconfirmed  atomic.Bool // a relay has ended with the code that announces repeats

	databaseLink sync.Mutex // held during a fault of that link; see addStandby
	tenantSetup  sync.Mutex // keeps a tenant's setup and the restarts of a mode switch apart; see addTenant

	slotLosses sync.WaitGroup // the faults that lose the slot and are not over; see restartPositions

	mu       sync.Mutex
	began    time.Time
	notes    []string // for the log of a failed round
	problems []string // what failed

	withAddedHeader map[string]bool // by event id
}

// run does everything. What fails is in r.problems and r.report.
func (r *round) run(ctx context.Context) {
	r.began = time.Now()
	if err := r.prepare(ctx); err != nil {
		r.fail("prepare: %v", err)
		return
	}
	var err error
	if r.plan.idle {
		err = r.sufferAfterIdleTime(ctx)
	} else {
		err = r.suffer(ctx, r.plan.faults)
	}
	if err != nil {
		r.fail("%v", err)
	}
	r.stand.heal()
	if ctx.Err() == nil {
		r.finish(ctx)
	}
}

const setupTimeout = time.Minute

// prepare makes the database, the topics, the reader and the first relay.
func (r *round) prepare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	if err := r.prepareDatabase(ctx); err != nil {
		return err
	}
	if err := r.prepareReader(ctx); err != nil {
		return err
	}
	if r.plan.before > 0 {
		before := r.load()
		before.Rows, before.RowsPerSecond = r.plan.before, 0
		if err := load.New(before).Run(ctx); err != nil {
			return err
		}
		return r.relay.start() // the faults shall meet the snapshot
	}
	if err := r.begin(ctx); err != nil || r.plan.deployment == nil {
		return err
	}
	return r.startDeployment(ctx)
}

// prepareReader reads what the topics get from now on. Late ones are made by the relay.
func (r *round) prepareReader(ctx context.Context) (err error) {
	if r.plan.late {
		r.consumer, err = judge.NewConsumer(judge.ConsumerConfig{Brokers: r.stand.kafka.Addrs(), Topics: r.topics(), Adjust: r.adjust})
	} else {
		r.consumer, err = r.readEmptied(ctx, r.adjust, r.topics()...)
	}
	return err
}

func (r *round) prepareDatabase(ctx context.Context) error {
	if err := r.stand.postgres.CreateDatabase(ctx, r.name); err != nil {
		return err
	}
	if err := r.prepareOutbox(ctx); err != nil {
		return err
	}
	return r.withConn(ctx, func(conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, `CREATE TABLE other (n int, text text)`)
		if err == nil && r.plan.async {
			_, err = conn.Exec(ctx, `ALTER DATABASE `+pgx.Identifier{r.name}.Sanitize()+` SET synchronous_commit = off`)
		}
		return err
	})
}

// prepareOutbox creates the table. Without a deployment, the relay is a superuser and creates its own slot.
func (r *round) prepareOutbox(ctx context.Context) error {
	if r.plan.deployment != nil {
		return errors.Join(r.exec(ctx, `ALTER ROLE `+relayRole+` NOSUPERUSER`), r.prepareDeployment(ctx))
	}
	err := errors.Join(r.exec(ctx, `ALTER ROLE `+relayRole+` SUPERUSER`), load.CreateTable(ctx, r.stand.postgres.DSN(r.name)),
		r.exec(ctx, `ALTER TABLE outbox ALTER id SET DEFAULT gen_random_uuid()`))
	if err != nil {
		return err
	}
	if !r.plan.polling {
		return r.setUpSlot(ctx)
	}
	return procs.SetUpPolling(ctx, r.stand.relay, r.stand.postgres.DSN(r.name), r.name)
}

// setUpSlot runs -setup for a relay that streams without slot recovery.
func (r *round) setUpSlot(ctx context.Context, more ...string) error {
	admin := r.stand.postgres.DSN(r.name)
	return procs.SetUp(ctx, r.stand.relay, append([]string{
		"-setup.url", admin, "-database.url", strings.Replace(admin, "postgres@", relayRole+"@", 1), "-database.password.file", r.stand.passwordFile(),
		"-slot.name", r.name, "-slot.recover=false",
	}, more...)...)
}

// mode is the -mode that relays are started with now.
func (r *round) mode() string {
	if r.polls.Load() {
		return polling
	}
	return streamingMode
}

func (r *round) relays() []*relay { return []*relay{r.relay, r.standby} }

// launch starts a relay process over the links.
func (r *round) launch(more ...string) (*procs.Proc, error) {
	dsn, err := r.stand.dsn(r.name)
	if err != nil {
		return nil, err
	}
	args := append([]string{
		"-database.url", dsn, "-database.password.file", r.stand.passwordFile(), "-slot.name", r.name, "-bootstrap.servers", r.stand.bootstrap(),
		"-web.listen-address", "127.0.0.1:0", "-mode", r.mode(), "-lease.duration", lease.String(),
	}, r.plan.options...)
	if r.plan.transactional {
		args = append(args, "-transactional.id", r.name)
	}
	if r.skipsRows.Load() {
		args = append(args, strings.Fields(skipExistingRows)...)
	}
	if r.plan.deployment != nil {
		args = append(args, r.recordOptions()...)
		tables := r.plan.includeList()
		if r.listsRetired.Load() {
			tables += ",public." + retired
		}
		if r.listsPartitions.Load() {
			tables += `,.*\.day_0`
		}
		args = append(args, "-table.include.list", tables)
	}
	return procs.Start(procs.Config{Path: r.stand.relay, Args: append(args, more...)})
}

// load is what the writers do.
func (r *round) load() load.Config {
	config := r.plan.load
	config.DSN, config.AggregateTypes, config.DefaultIDs = r.stand.postgres.DSN(r.name), r.types, true
	return config
}

// longestWait is how long the load may go on because a fault takes longer than it was meant to: a broker that starts on a
// busy machine, a server that is copied.
const longestWait = 10 * time.Second

// suffer writes the load and lets the faults happen, all of which are over when it returns.
func (r *round) suffer(ctx context.Context, planned []fault) error {
	work := load.New(r.load())
	writing, stop := context.WithCancel(ctx)
	defer stop()
	var loadErr error
	var others, faults sync.WaitGroup
	others.Go(func() { loadErr = work.Run(writing) })
	if d := r.plan.deployment; d != nil {
		for tenant := range d.tenants {
			others.Go(func() { r.writeTenant(writing, tenant) })
		}
		if d.deadLetters {
			others.Go(func() { r.writeUndeliverable(writing) })
		}
	}
	if r.plan.redrives() {
		others.Go(func() { r.watchRetention(writing) })
	}
	if r.plan.others > 0 {
		others.Go(func() { r.writeOthers(writing) })
	}
	first, cancel := context.WithTimeout(ctx, setupTimeout)
	err := work.WaitRows(first, 1)
	cancel()
	if err == nil {
		r.awaitPruning(ctx)
		defer r.watchSession(ctx)()
		r.startFaults(ctx, planned, &faults)
		pause(ctx, r.plan.length)
		defer time.AfterFunc(longestWait, stop).Stop()
	}
	faults.Wait()
	stop()
	others.Wait()
	return errors.Join(err, loadErr)
}

// startFaults runs each fault in a goroutine of a group. It counts the slot's losses first, because another fault may wait for them.
func (r *round) startFaults(ctx context.Context, planned []fault, group *sync.WaitGroup) {
	for _, f := range planned {
		if f.kind.losesSlot {
			r.slotLosses.Add(1)
		}
	}
	for _, f := range planned {
		group.Go(func() {
			if f.kind.losesSlot {
				defer r.slotLosses.Done()
			}
			r.happen(ctx, f)
		})
	}
}

// happen makes one fault.
func (r *round) happen(ctx context.Context, f fault) {
	pause(ctx, f.at)
	if f.kind.usesDatabaseLink() {
		r.databaseLink.Lock()
		defer r.databaseLink.Unlock()
	}
	if ctx.Err() != nil {
		return
	}
	r.note("%s begins", f)
	var watch sync.WaitGroup
	if r.plan.patient {
		watch.Go(func() { r.mustTurnRed(ctx, f) })
	}
	if err := f.kind.do(ctx, r, f); err != nil {
		r.fail("%s: %v", f, err)
	}
	r.note("%s is over", f)
	watch.Wait()
}

// aggregateType returns the round's nth type. Those of the tenants follow those of public.outbox.
func (r *round) aggregateType(n int) string {
	if r.plan.late {
		return fmt.Sprintf("%s.%d", r.name, n)
	}
	return commonType(n)
}

func (r *round) topics() (topics []string) {
	for _, kind := range r.types {
		topics = append(topics, load.Topic(kind))
	}
	if d := r.plan.deployment; d != nil {
		for tenant := range d.tenants {
			topics = append(topics, load.Topic(r.tenantType(tenant)))
		}
		if r.plan.has(func(k *kind) bool { return k.tenants }) {
			topics = append(topics, load.Topic(r.tenantType(guest)))
		}
		if d.deadLetters {
			topics = append(topics, r.deadLetterTopic())
		}
	}
	return topics
}

// connectTimeout is how long a server that restarts is waited for.
const connectTimeout = 30 * time.Second

// withConn runs do on a connection past the link. A server that is down is waited for, and do is tried again when its
// connection breaks.
func (r *round) withConn(ctx context.Context, do func(*pgx.Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	return wait.Poll(ctx, 50*time.Millisecond, func(ctx context.Context) error {
		conn, err := pgx.Connect(ctx, r.stand.postgres.DSN(r.name))
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		return do(conn)
	})
}

// exec runs a statement like withConn.
func (r *round) exec(ctx context.Context, sql string, args ...any) error {
	return r.withConn(ctx, func(conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, sql, args...)
		return err
	})
}

// fail notes a failure of the round.
func (r *round) fail(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.note("FAILURE: %s", text)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.problems = append(r.problems, text)
}

// note adds a line to the round's log.
func (r *round) note(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := time.Now()
	r.notes = append(r.notes, fmt.Sprintf("%s +%dms ", at.UTC().Format("15:04:05.000"), at.Sub(r.began).Milliseconds())+fmt.Sprintf(format, args...))
}

// close ends and removes all that belongs to the round.
func (r *round) close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), setupTimeout)
	defer cancel()
	var errs []error
	errs = append(errs, r.relay.close(), r.standby.close(), r.second.close())
	if r.pruner != nil {
		errs = append(errs, r.pruner.Close())
	}
	if r.consumer != nil {
		r.consumer.Close()
	}
	if r.secondConsumer != nil {
		r.secondConsumer.Close()
	}
	for _, o := range r.outputs {
		o.deadLetters.Close()
	}
	errs = append(errs, r.stand.postgres.DropDatabase(ctx, r.name))
	return errors.Join(errs...)
}
