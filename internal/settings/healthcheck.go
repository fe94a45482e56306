package settings

import (
	"context"
	"errors"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/process/web"
)

// declareInformation declares the options that ask for something instead of running the relay.
func (s *Settings) declareInformation(g *options.Group) {
	s.declareDDL(g)
	g.Info("healthcheck", "query the local relay's /readyz, and exit with 0 or 1", func(ctx context.Context, _ *options.InfoError) (string, error) {
		return web.Ask(ctx, s.Web, "/readyz")
	})
	g.Info("healthcheck.available", "like healthcheck, for /availablez, which also passes for a standby that can take over", func(ctx context.Context, _ *options.InfoError) (string, error) {
		return web.Ask(ctx, s.Web, "/availablez")
	})
	g.Info("healthcheck.live", "like healthcheck, for /livez", func(ctx context.Context, _ *options.InfoError) (string, error) {
		text, err := web.Ask(ctx, s.Web, "/livez")
		if errors.Is(err, web.ErrPassword) {
			return "alive; the endpoint requires a password", nil
		}
		return text, err
	})
}
