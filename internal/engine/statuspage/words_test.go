package statuspage

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/engine/health"
	"github.com/outbox-relay/outbox-relay/internal/engine/source"
	"github.com/outbox-relay/outbox-relay/internal/progress"
)

type change = func(*health.Status)

func both(first, second change) change {
	return func(v *health.Status) {
		first(v)
		second(v)
	}
}

const keepsRetrying = "Since 11:59:55 UTC, for 5.0 s. This relay keeps retrying. Meanwhile it delivers no events, and cannot take over from another relay."

const (
	polledFigures   = "87,011 events so far, 1,450 per second, about 29 s left."
	snapshotAccount = "The option -snapshot.mode initial asks for the existing rows. New events follow after them."
	recoveryAccount = "The replication slot was invalidated. " +
		"Consumers may receive the events since the last checkpoint twice, and miss those whose rows were deleted."
	firstStartAccount = "A new slot lacks the rows that were written since the setup. Consumers receive those rows first."
)

// states has every state of a relay, and its headline at noon.
var states = []struct {
	name   string
	change change
	tone   Tone
	title  string
	detail string
}{
	{"three in flight", func(v *health.Status) { v.Unacked.Oldest = v.At.Add(-12 * time.Millisecond) }, Good, "Streaming.", "3 events in flight, oldest 12 ms."},
	{"one in flight", func(v *health.Status) { v.Unacked.Events, v.Unacked.Oldest = 1, v.At.Add(-1500*time.Millisecond) },
		Good, "Streaming.", "1 event in flight, oldest 1.5 s."},
	{"idle", nothingQueued, Good, "Streaming.", "No events in flight."},
	{"polling", func(v *health.Status) { v.Mode = progress.Polls }, Good, "Polling.", "3 events in flight."},

	{"polling backlog", pollingBacklog, Wait, "Catching up.", "About 42,989 events are waiting in the table. 3 events in flight, oldest 33 s."},
	{"backlog", func(v *health.Status) { v.Progress = &source.Progress{Events: 900_000, EventsPerSecond: 30_000} },
		Wait, "Catching up.", "900,000 events so far, 30,000 per second."},
	{"mode switch", func(v *health.Status) { v.Switch = &source.Switch{To: progress.Polls} }, Wait, "Switching to polling.", "3 events in flight."},
	{"blocked mode switch", func(v *health.Status) {
		v.Switch = &source.Switch{To: progress.Polls, Blocked: "transaction 7 is open"}
	},
		Wait, "Switching to polling.", "3 events in flight."},
	{"old event with transactions", func(v *health.Status) { v.ExactlyOnce, v.Unacked.Oldest = true, ago(v, 18) },
		Wait, "Catching up.", "3 events in flight, oldest 18 s."},
	{"unread backlog", both(nothingQueued, func(v *health.Status) { v.UnreadBacklog = true }), Wait, "Catching up.",
		"The relay has not yet read the WAL from before its start, so it cannot tell how many events are waiting."},

	{"recovery", polledAs(source.RecoveringSlot), Wait, "Recovering the slot.", polledFigures + "\n" + recoveryAccount},
	{"late recovery", both(polledAs(source.RecoveringSlot), late), Wait, "Recovering the slot, with high lag.", polledFigures + "\n" + recoveryAccount},
	{"recovery that waits for its slot", both(polledAs(source.RecoveringSlot), func(v *health.Status) {
		v.Activity.CaughtUp, v.Progress, v.Switch.Blocked = true, nil, "transaction 7 is open"
	}),
		Wait, "Recovering the slot.", caughtUp + "\n" + recoveryAccount},
	{"recovery between sessions", both(polledAs(source.RecoveringSlot), connecting), Wait, "Recovering the slot.", "Connecting to PostgreSQL.\n" + recoveryAccount},
	{"recovery begins", both(polledAs(source.RecoveringSlot), both(retrying("other", "the slot was invalidated"), func(v *health.Status) { v.BeganRecovery = true })),
		Wait, "Recovering the slot.", "Connecting to PostgreSQL.\n" + recoveryAccount},
	{"recovery without Kafka", both(polledAs(source.RecoveringSlot), func(v *health.Status) { v.Kafka.Connected = false }), Bad, "Kafka is unreachable.",
		"3 events waiting in memory, of about 42,989 in the table.\nThe relay has not finished recovering the slot. " + recoveryAccount},
	{"first start", polledAs(source.StartingFirstTime), Wait, "Catching up at the first start.", polledFigures + "\n" + firstStartAccount},
	{"polled snapshot", polledAs(source.SendingExistingRows), Wait, "Relaying a snapshot.", polledFigures + "\n" + snapshotAccount},
	{"long polled snapshot", both(polledAs(source.SendingExistingRows), func(v *health.Status) { v.Activity.Since = ago(v, 90) }),
		Wait, "Relaying a snapshot, with high lag.", polledFigures + "\n" + snapshotAccount},
	{"first start without a synchronous standby", both(polledAs(source.StartingFirstTime), both(retrying("timeout", "timeout"), standbyServerMissing)),
		Bad, "Waiting for a standby server.", waitsForStandby + "\nThe relay has not finished catching up at the first start. " + firstStartAccount},
	{"relay matches the standby names", both(retrying("synchronous_standby", "synchronous_standby_names = '*' matches the relay"),
		func(v *health.Status) { v.Obstacle = source.StandbyNames }), Bad, "Waiting for a setting to change.",
		"Since 11:59:55 UTC, for 5.0 s. synchronous_standby_names matches the relay, so it does not stream. The events wait in the slot, which retains WAL."},
	{"table waits for a choice", withheldBy(source.ExistingRows), Bad, "Waiting for a choice about existing rows.", withheld},
	{"polled table waits for a choice", func(v *health.Status) {
		withheldBy(source.ExistingRows)(v)
		v.Mode = progress.Polls
	}, Bad, "Waiting for a choice about existing rows.", withheldInTable},
	{"table waits for a lock", withheldBy(source.NewTable), Bad, "Waiting to send a new table.", withheld},

	{"unused slot", func(v *health.Status) { v.Mode, v.UnusedSlot = progress.Polls, &source.SlotUsage{} }, Wait, "Polling.", "3 events in flight."},
	{"slot in danger", func(v *health.Status) { v.Catalog.WALStatus = "unreserved" }, Wait, "Streaming.", "3 events in flight."},
	{"slot unrecoverable", func(v *health.Status) { v.Recovery = &source.Recovery{Problem: "no position"} }, Wait, "Streaming.", "3 events in flight."},
	{"slot unobserved", func(v *health.Status) { v.Lag, v.Catalog = nil, source.Catalog{Error: "too many connections"} }, Wait, "Streaming.", "3 events in flight."},
	{"dead letter before a restart", openDeadLetter, Wait, "Streaming, with 1 open dead letter.", "3 events in flight."},
	{"untracked dead letters", func(v *health.Status) {
		v.DeadLetters = health.DeadLetters{Total: 2, LastAt: v.At, LastReason: "MESSAGE_TOO_LARGE"}
	},
		Wait, "Streaming, with 2 dead letters.", "3 events in flight."},
	{"stale sample of a lost slot", func(v *health.Status) { v.Catalog.Slot = source.LabelLost }, Good, "Streaming.", "3 events in flight."},

	{"first connection", connecting, Wait, "Connecting to PostgreSQL.", "This relay delivers no events until it is connected."},
	{"slow first connection", both(connecting, func(v *health.Status) { v.Since = ago(v, 30) }),
		Wait, "Connecting to PostgreSQL.", "This relay delivers no events until it is connected."},
	{"connecting to Kafka", func(v *health.Status) { v.Since, v.Kafka.Connected = v.At, false }, Wait, "Connecting to Kafka.", "3 events waiting in memory."},
	{"snapshot", snapshot, Wait, "Relaying a snapshot.",
		"1,200,000 events so far, 55,000 per second, about 50 s left.\n" + snapshotAccount},
	{"searching", both(connecting, func(v *health.Status) { v.Searching = true }), Wait, "Searching the slot for deleted rows.",
		"A slot recovery follows. PostgreSQL must first decode the waiting WAL, and a restart would make it begin again."},
	{"stopping", func(v *health.Status) { v.State = health.PhaseStopping }, Wait, "Stopping.", "3 events waiting in memory."},
	{"stopped", exited(0), Wait, "Stopped.",
		"Everything that this relay read is acknowledged and confirmed. It cannot tell whether another relay has taken over."},

	{"standby", standingBy, Wait, "Standing by.", "The slot is held by outbox-relay@a. This relay can take over."},
	{"new standby", both(standingBy, func(v *health.Status) { v.StandbyKafka = health.ErrKafkaUnchecked }),
		Wait, "Standing by.", "The slot is held by outbox-relay@a. This relay is checking whether it can take over."},
	{"standby without Kafka", both(standingBy, func(v *health.Status) { v.StandbyKafka = errors.New("connect to Kafka: connection refused") }),
		Bad, "Standing by, but cannot take over.", "The slot is held by outbox-relay@a."},
	{"standby without PostgreSQL", both(standingBy, func(v *health.Status) { v.Unreachable = "PostgreSQL has not responded for 10s" }),
		Bad, "Standing by, but cannot take over.", "This relay cannot tell who holds the slot now."},
	{"polling standby without a table", both(standingBy, func(v *health.Status) { v.Mode, v.Catalog.Tables = progress.Polls, "no such table" }),
		Bad, "Standing by, but cannot take over.", "The lease is held by outbox-relay@a."},

	{"brokers gone", brokersGone, Bad, "Kafka is unreachable.",
		"Since 11:58:48 UTC, for 1 min 12 s. 4,211 events waiting in memory, and 12.3 MB of unread WAL in PostgreSQL."},
	{"brokers never answer", both(nothingQueued, func(v *health.Status) { v.Kafka.Connected = false }), Bad, "Kafka is unreachable.", "0 events waiting in memory."},
	{"brokers gone during a snapshot", both(snapshot, brokersGone), Bad, "Kafka is unreachable.",
		"Since 11:58:48 UTC, for 1 min 12 s. 4,211 events waiting in memory, and 12.3 MB of unread WAL in PostgreSQL.\n" +
			"The relay has not finished relaying a snapshot. " + snapshotAccount},
	{"one broker hangs", func(v *health.Status) { v.Kafka.OldestRequest = ago(v, 6) }, Bad, "Kafka is not acknowledging all events.", "3 events waiting in memory."},
	{"missing topics", topicsMissing, Bad, "Events of 2 topics are stuck.",
		"28 events waiting in memory. Other topics are flowing; their last event was acknowledged 1.0 s ago."},
	{"missing topics beside idle ones", both(topicsMissing, func(v *health.Status) { v.Topics["outbox.event.Order"] = health.Topic{LastAck: ago(v, 50)} }),
		Bad, "Events of 2 topics are stuck.", "28 events waiting in memory. No other topic has had a recent acknowledgement."},
	{"missing topics fill the queue", both(topicsMissing, func(v *health.Status) { v.Unacked.Full = true }), Bad, "Events of 2 topics are stuck.",
		"28 events waiting in memory. The queue is full, so all other topics are paused too."},
	{"missing topics with transactions", both(topicsMissing, func(v *health.Status) { v.ExactlyOnce = true }), Bad, "Events of 2 topics are stuck.",
		"28 events waiting in memory. With exactly-once delivery, all other topics wait for them."},
	{"registry gone", registryDown, Bad, "The schema registry is unavailable.", "Since 11:58:48 UTC, for 1 min 12 s. 3 events waiting in memory."},

	{"PostgreSQL down", postgresDown, Bad, "No connection to PostgreSQL.", keepsRetrying},
	{"any other problem of the database", retrying("privilege", "permission denied; run:\n\tGRANT SELECT ON outbox TO relay;"),
		Bad, "Cannot start streaming.", keepsRetrying},
	{"PostgreSQL frozen", postgresFrozen, Bad, "PostgreSQL is not responding.", "Since 11:59:51 UTC, for 9.0 s. " + backlogUnknown},
	{"PostgreSQL frozen for a minute", both(postgresFrozen, func(v *health.Status) { v.UnreceivedSince, v.Catalog.Error = ago(v, 70), "timeout" }),
		Bad, "PostgreSQL is not responding.", "Since 11:59:51 UTC, for 9.0 s. " + backlogUnknown},
	{"lease expired", func(v *health.Status) { v.Unreachable = "sending is paused" }, Bad, "Sending is paused.", "This relay cannot prove that it is still the leader."},
	{"bulk job", bulkJob, Bad, "PostgreSQL is delaying new events.", "0 events waiting in memory, and 1.0 GB of unread WAL in PostgreSQL."},
	{"paused during a backlog", func(v *health.Status) { v.HeldBack, v.Progress = "unlisted table", &source.Progress{} },
		Bad, "Events are not flowing.", "PostgreSQL responds, but new events are not relayed."},
	{"reconnected", func(v *health.Status) { v.LostSince, v.LastError = ago(v, 5), "unexpected EOF" },
		Bad, "Resuming after a failure.", "Since 11:59:55 UTC, for 5.0 s. 3 events waiting in memory."},
	{"late", late, Bad, "Streaming with high lag.", "3 events in flight, oldest 2 min 0 s."},
	{"late backlog", func(v *health.Status) {
		v.Unacked.Oldest, v.Progress = ago(v, 120), &source.Progress{Events: 900, EventsPerSecond: 30}
	},
		Bad, "Catching up, with high lag.", "900 events so far, 30 per second."},
	{"table not published", both(nothingQueued, func(v *health.Status) { v.Catalog.Tables = "the publication does not include it" }),
		Bad, "New rows may not be relayed.", "No events in flight."},
	{"slot lost", slotLost, Bad, "The slot is lost.", "PostgreSQL has invalidated it (wal_removed), so events may be missing in Kafka."},

	{"slot lost and exited", endedLost, Bad, "The slot is lost.", "The relay stopped with exit code 3. Manual intervention is required."},
	{"exit code 1", exited(1), Bad, "Stopped.", "The relay stopped with exit code 1. A restart may help."},
	{"exit code 2", exited(2), Bad, "Stopped.", "The relay stopped with exit code 2. The configuration must change; a restart alone does not help."},
	{"exit code 3", exited(3), Bad, "Stopped.", "The relay stopped with exit code 3. Manual intervention is required."},
	{"exit code 4", exited(4), Bad, "Stopped.", "The relay stopped with exit code 4. Unconfirmed events are sent again after the restart."},
}

func TestHeadlineOfEachState(t *testing.T) {
	t.Parallel()
	for _, state := range states {
		v := stillRelay(noon, state.change).Status()
		if got := describe(&v, deadLetterTopic); got.Tone != state.tone || got.Title != state.title || got.Detail != state.detail {
			t.Errorf("%s:\n got %s, %q, %q\nwant %s, %q, %q", state.name, got.Tone, got.Title, got.Detail, state.tone, state.title, state.detail)
		}
	}
}

// Faults come together, so this also tries each state on top of each other one.
func TestHeadlineAgreesWithTheProbes(t *testing.T) {
	t.Parallel()
	for _, first := range states {
		for _, second := range states {
			v := stillRelay(noon, first.change, func(v *health.Status) {
				if v.Lag == nil { // some states change its fields
					v.Lag = &source.Lag{}
				}
			}, second.change).Status()
			if w := describe(&v, deadLetterTopic); disagreement(&v, w) != "" {
				t.Errorf("%s, then %s: %s: %+v", first.name, second.name, disagreement(&v, w), w)
			}
		}
	}
}

// passingPhases are the titles under which a relay may fail its probe without a fault.
var passingPhases = []string{
	"Connecting to PostgreSQL.", "Connecting to Kafka.", "Searching the slot for deleted rows.", "Stopping.",
	"Relaying a snapshot.", "Recovering the slot.", "Catching up at the first start.",
}

func disagreement(v *health.Status, w Words) string {
	passes, text := v.Ready, v.NotReady
	switch v.State {
	case health.PhaseWaitingForSlot:
		passes, text = v.Available, v.NotAvailable
	case health.PhaseEnded:
		passes, text = v.ExitCode == 0, v.LastError
	default:
	}
	excused := slices.Contains(passingPhases, strings.Replace(w.Title, ", with high lag", "", 1)) || v.CheckingKafka()
	switch {
	case w.Tone == Good && !v.Ready:
		return "good, but not ready"
	case w.Tone == Bad && passes:
		return "bad, but the probe passes"
	case w.Tone != Bad && !passes && !excused:
		return "not bad, but the probe fails"
	case w.Tone == Bad && !strings.Contains(w.Reason, text):
		return "the probe's text is missing"
	case w.Tone == Bad && !manualSection.MatchString(w.Advice):
		return "no next step"
	case v.Activity != nil && !strings.Contains(strings.ToLower(w.Title+w.Detail), v.Activity.Name()):
		return "the activity is hidden"
	case v.Activity != nil && !v.Ready && !strings.Contains(v.NotReady, v.Activity.String()):
		return "/readyz hides the activity"
	case openDeadLetters(v) > 0 && v.State != health.PhaseEnded && !strings.Contains(w.Advice, deadLetterTopic):
		return "the open dead letter is hidden"
	}
	return ""
}

var manualSection = regexp.MustCompile(`(docs/[\w/-]+\.md)#([\w-]+)`)

func TestAdviceNamesSectionsThatExist(t *testing.T) {
	t.Parallel()
	advice := script
	for _, state := range states {
		v := stillRelay(noon, state.change).Status()
		advice += "\n" + describe(&v, deadLetterTopic).Advice
	}
	for _, match := range manualSection.FindAllStringSubmatch(advice, -1) {
		page, err := os.ReadFile(filepath.Join("../../..", match[1]))
		if err != nil {
			t.Fatal(err)
		}
		if heading := "# " + strings.ReplaceAll(match[2], "-", " ") + "\n"; !strings.Contains(strings.ToLower(string(page)), heading) {
			t.Errorf("%s does not exist", match[0])
		}
	}
}
