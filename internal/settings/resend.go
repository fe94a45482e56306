package settings

import (
	"errors"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/verify"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

// resending are the options of events that are to be sent once more.
type resending struct {
	Where     string
	Prefix    string
	Confirmed bool
}

func (r *resending) declare(g *options.Group) {
	g.String(&r.Where, "resend", "",
		"resend the rows that match an SQL `condition` (true for all), and exit; dead-letters selects the dead-lettered events and the later events of their keys",
		options.NotEmpty(), options.Verbatim())
	options.Parsed(g, &r.Prefix, "resend.topic.prefix", "", "`prefix` for the topics of resent events", topicPart)
	g.Bool(&r.Confirmed, "resend.confirm", false, "do not ask for confirmation")
}

// DeadLetters reports whether -resend selects dead letters instead of the rows of a condition.
func (r *resending) DeadLetters() bool { return r.Where == verify.ResendDeadLetters }

// WithoutResend returns the settings with which the relay routed the events in the first place.
func (s *Settings) WithoutResend() *Settings {
	original := *s
	original.Resend = resending{}
	return &original
}

// ForResend returns the settings of the relay that resends. With a prefix, it writes no dead letters, because
// -resend dead-letters would later send their events to the topics without the prefix.
func (s *Settings) ForResend() *Settings {
	sending := *s
	if s.Resend.Prefix != "" {
		sending.Relay.Errors.DeadLetters, sending.Relay.Errors.Copies = false, true
		sending.Kafka.DeadLetters.Topic = ""
	}
	return &sending
}

func topicPart(text string) (string, error) { return text, schema.CheckTopicName(text + "x") }

// checkResend refuses what no table has.
func (s *Settings) checkResend() error {
	if s.Resend.Where != "" && s.Relay.Replication.Tables.None {
		return errors.New("resend: requires an outbox table; messages from pg_logical_emit_message exist only in the WAL")
	}
	if s.Resend.DeadLetters() && s.Kafka.DeadLetters.Topic == "" {
		return errors.New("resend: dead-letters needs the relay's errors.tolerance=all and errors.deadletterqueue.topic.name")
	}
	return nil
}

// transforms mark each record, and put it where it is wanted; "" if nothing is sent again.
func (r *resending) transforms() string {
	if r.Where == "" {
		return ""
	}
	return router.FormatTransforms(
		map[string]string{"type": "InsertHeader", "header": verify.ResentHeader, "value.literal": "true"},
		map[string]string{"type": "RegexRouter", "regex": "(.*)", "replacement": r.Prefix + "$1"})
}
