// Package command parses outbox-relay's command line and runs the one-shot commands, such as -check and -verify.
package command

import (
	"context"
	"errors"

	"github.com/outbox-relay/outbox-relay/internal/config/options"
	"github.com/outbox-relay/outbox-relay/internal/process/daemon"
	"github.com/outbox-relay/outbox-relay/internal/settings"
)

// Run runs the command that the arguments select, or serve if they select none.
func Run(ctx context.Context, p daemon.Process, version string, serve func(context.Context, daemon.Process, *settings.Settings) error) error {
	set, s := settings.Declare(version)
	s.PrintDDL = printDDL
	var info *options.InfoError
	var mistakes *options.MistakesError
	err := set.Parse(p.Args, p.Env)
	switch {
	case errors.As(err, &info):
		return info.Answer(ctx, p.Stdout)
	case s.PrintFormat() == options.PrintAsFile && (err == nil || errors.As(err, &mistakes)):
		return printFile(s, p, mistakes)
	case s.PrintFormat() == options.PrintAsCommand && (err == nil || errors.As(err, &mistakes)):
		return printConfig(s.Imported(), p.Stdout, set.Effective(), mistakes)
	case s.Setup.On && (err == nil || lacksOnlyBrokers(err)):
		return runSetup(ctx, s, p)
	case err != nil:
		return daemon.Configuration(err)
	case s.Check.On:
		return runCheck(ctx, s, p)
	case s.Resend.Where != "":
		return runResend(ctx, s, p)
	case s.Verify.Where != "":
		return runVerify(ctx, s, p, set)
	}
	return serve(ctx, p, s)
}
