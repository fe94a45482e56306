package registry

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outbox-relay/outbox-relay/internal/base/skipped"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

// mostSubjects are looked at in detail; there may be thousands.
const mostSubjects = 50

// Verdict is what a start could expect of a registry, or of one subject in it.
type Verdict struct {
	Registry string
	Subject  string // "" for the registry itself
	Err      error
}

// Check asks without changing anything: does the registry let this user in, does it take
// schemas, and would the subjects of topics that fits knows take those of the records?
func (r *Registry) Check(ctx context.Context, fits func(topic string) bool, records []router.Record) (out []Verdict) {
	for _, s := range r.sides() {
		var subjects []string
		err := s.withFailover(func(client *sr.Client) (err error) {
			if subjects, err = client.Subjects(ctx); err != nil {
				return describe(err)
			}
			return s.writable(ctx, client)
		})
		out = append(out, Verdict{s.String(), "", err})
		if err != nil || s.Strategy != Strategies[0] {
			continue
		}
		looked := 0
		for _, subject := range subjects {
			topic, ok := strings.CutSuffix(subject, "-"+s.name)
			if !ok || !fits(topic) || looked == mostSubjects {
				continue
			}
			looked++
			err := s.withFailover(func(client *sr.Client) error { return s.takes(ctx, client, subject, records) })
			out = append(out, Verdict{s.String(), subject, err})
		}
	}
	return out
}

// writable reports a registry that takes no schemas for now. One that does not tell is
// taken for one that does.
func (s *side) writable(ctx context.Context, client *sr.Client) error {
	if !s.AutoRegister {
		return nil
	}
	switch mode := client.Mode(ctx)[0]; {
	case mode.Err != nil:
		skipped.Report(ctx, "whether "+s.String()+" is in READONLY mode", describe(mode.Err))
	case mode.Mode == sr.ModeReadOnly:
		return errors.New("cannot register schemas: the registry is in READONLY mode; change the mode or, if it already has the schema of every event, set auto.register.schemas=false")
	}
	return nil
}

// takes asks whether a subject has the records' schemas, or would take them.
func (s *side) takes(ctx context.Context, client *sr.Client, subject string, records []router.Record) error {
	for i := range records {
		of := map[string]*schema.Registered{"key": records[i].KeySchema, "value": records[i].ValueSchema}[s.name]
		if of == nil {
			continue
		}
		if s.UseLatest && !s.AutoRegister {
			_, err := s.fetchLatest(ctx, client, subject, of.Text)
			return err
		}
		mine := sr.Schema{Schema: of.Text, Type: sr.TypeAvro}
		_, err := client.LookupSchema(ctx, subject, mine)
		if err == nil {
			continue
		}
		if !s.AutoRegister {
			return s.classify(subject, err)
		}
		fit, err := client.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), subject, -1, mine)
		switch {
		case err != nil:
			return s.classify(subject, err)
		case !fit.Is:
			return &RefusedError{subject, errors.New("it is not compatible with the latest version: " + strings.Join(fit.Messages, "; "))}
		}
	}
	return nil
}
