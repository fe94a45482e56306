package settings

import "github.com/outbox-relay/outbox-relay/internal/config/options"

// checking are the options of the look before a start.
type checking struct {
	On     bool
	Format string
}

func (c *checking) declare(g *options.Group) {
	g.Bool(&c.On, "check", false, "run read-only preflight checks, print how to fix each problem, and exit; the exit code is the one that startup would give")
	g.String(&c.Format, "check.format", "text", "output format of -check", options.OneOf("text", "json"))
}
