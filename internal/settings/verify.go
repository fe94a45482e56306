package settings

import (
	"errors"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
)

// verifyOptions are the options of -verify.
type verifyOptions struct {
	Where      string
	Format     string
	TimeColumn string
	Wait       time.Duration
}

func (v *verifyOptions) declare(g *options.Group) {
	g.String(&v.Where, "verify", "", "compare the rows that match an SQL `condition` with Kafka, and exit; true selects all; for up to 20 rows, print where each event is", options.NotEmpty(), options.Verbatim())
	g.String(&v.Format, "verify.format", "text", "format of the report", options.OneOf("text", "json"))
	g.String(&v.TimeColumn, "verify.time.column", "", "timestamptz `column` with each row's insert time, to tell missing events from expired ones; names such as created_at are detected")
	g.Duration(&v.Wait, "verify.wait", 30*time.Second, "how long to wait for a running relay or connector to deliver the rows", options.AtLeast(time.Duration(0)))
}

func (s *Settings) checkVerify() error {
	switch {
	case s.Verify.Where == "":
		return nil
	case s.Resend.Where != "" || s.Check.On:
		return errors.New("verify: cannot be combined with -resend or -check; run them one at a time")
	case s.Relay.Replication.Tables.None:
		return errors.New("verify: requires an outbox table; messages from pg_logical_emit_message exist only in the WAL")
	}
	return nil
}
