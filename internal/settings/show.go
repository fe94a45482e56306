package settings

import (
	"errors"
	"fmt"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/show"
)

// showOptions are the options of -show.
type showOptions struct {
	Where  string
	Format string
}

func (o *showOptions) declare(g *options.Group) {
	g.String(&o.Where, "show", "", "print the records of the rows that match an SQL `condition`, and exit; true selects all; needs no broker, and changes nothing",
		options.NotEmpty(), options.Verbatim())
	g.String(&o.Format, "show.format", string(show.Text), "format of those records; json prints one object for each", options.OneOf(string(show.Text), string(show.JSON)))
}

func (s *Settings) checkShow() error {
	switch {
	case s.Show.Where == "":
		return nil
	case s.Resend.Where != "" || s.Verify.Where != "" || s.Check.On || s.Setup.On:
		return fmt.Errorf("show: cannot be combined with %s, %s, %s or %s; run them one at a time",
			repair.Option("setup"), repair.Option("check"), repair.Option("verify"), repair.Option("resend"))
	case s.Relay.Replication.Tables.None:
		return errors.New("show: requires an outbox table; messages from pg_logical_emit_message exist only in the WAL")
	}
	return nil
}
