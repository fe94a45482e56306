package registry

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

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
	// UnknownMode is why the registry has not said whether it is in READONLY mode, or nil.
	UnknownMode error
}

// Check asks without changing anything: does the registry let this user in, does it take
// schemas, and would the subjects of topics that fits knows take those of the records?
func (r *Registry) Check(ctx context.Context, fits func(topic string) bool, records []router.Record) (out []Verdict) {
	for _, s := range r.sides() {
		var subjects []string
		var unknownMode error
		err := s.withFailover(func(client *sr.Client) (err error) {
			if subjects, err = client.Subjects(ctx); err != nil {
				return describe(err)
			}
			unknownMode, err = s.writable(ctx, client)
			return err
		})
		out = append(out, Verdict{Registry: s.String(), Err: err, UnknownMode: unknownMode})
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
			out = append(out, Verdict{Registry: s.String(), Subject: subject, Err: err})
		}
	}
	return out
}

// writable reports a registry that takes no schemas for now. One that does not tell is
// taken for one that does.
func (s *side) writable(ctx context.Context, client *sr.Client) (unknown, err error) {
	if !s.AutoRegister {
		return nil, nil
	}
	switch mode := client.Mode(ctx)[0]; {
	case mode.Err != nil:
		return describe(mode.Err), nil
	case mode.Mode == sr.ModeReadOnly:
		return nil, errors.New("cannot register schemas: the registry is in READONLY mode; change the mode or, if it already has the schema of every event, set auto.register.schemas=false")
	}
	return nil, nil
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
