package router

import (
	"fmt"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/schema"
	"github.com/outbox-relay/outbox-relay/schema/javaregex"
)

// maxTopics bounds how many routed values are remembered. A broker with more
// topics than this is in trouble by itself; what lies beyond is computed anew.
const maxTopics = 10_000

// longestKnown bounds each of them, in bytes.
const longestKnown = schema.MaxTopicName

// topics finds the topic of a routed value. It is not safe for concurrent use.
type topics struct {
	regex       *javaregex.Regexp
	replacement javaregex.Replacement
	known       map[string]string
}

// newTopics compiles the options regex and replacement, whose names begin with
// prefix. A group that the replacement names and the regex lacks is an error here;
// Debezium fails at the first record that matches.
func newTopics(prefix, regex, replacement string) (*topics, error) {
	t := &topics{known: map[string]string{}}
	var err error
	if t.regex, err = javaregex.Compile(regex); err != nil {
		return nil, fmt.Errorf("%sregex: %w", prefix, err)
	}
	if replacement == "" {
		return nil, fmt.Errorf("%sreplacement: a topic name is required", prefix)
	}
	if t.replacement, err = t.regex.ParseReplacement(replacement); err != nil {
		return nil, fmt.Errorf("%sreplacement: %w", prefix, err)
	}
	return t, nil
}

// topic returns the topic for a routed value. The same value gives the same
// string, without an allocation after the first time.
func (t *topics) topic(value []byte) (string, error) {
	if name, ok := t.known[string(value)]; ok {
		return name, nil
	}
	name, err := t.route(string(value))
	if err == nil && len(t.known) < maxTopics && len(value) <= longestKnown {
		t.known[string(value)] = name
	}
	return name, err
}

// route is Connect's RegexRouter: the value itself unless all of it matches,
// else the value with the first place that matches replaced.
func (t *topics) route(value string) (string, error) {
	matches, err := t.regex.Matches(value)
	if err != nil || !matches {
		return value, err
	}
	return t.regex.ReplaceFirst(value, t.replacement)
}

// Targets says which topics rows can go to, as far as the options alone tell.
type Targets struct {
	// Fixed is the one topic of all rows; "" if it depends on the row.
	Fixed string
	// Before and After are what every topic's name begins and ends with, around
	// the value of route.by.field. They mean nothing unless Affixed is set.
	Before, After string
	Affixed       bool
}

// Has reports whether rows are known to go to a topic of this name: it is the one
// topic, or the value of route.by.field alone decides. A pattern that fits every
// name tells nothing.
func (t *Targets) Has(topic string) bool {
	if t.Fixed != "" {
		return topic == t.Fixed
	}
	return t.Affixed && t.Before+t.After != "" && t.Fits(topic)
}

// Fits reports whether a name is a value of route.by.field between Before and After.
func (t *Targets) Fits(name string) bool {
	return len(name) > len(t.Before)+len(t.After) && strings.HasPrefix(name, t.Before) && strings.HasSuffix(name, t.After)
}

// Targets looks at route.topic.regex and route.topic.replacement. The error is
// that of Validate.
func (o *Options) Targets() (Targets, error) {
	t, err := newTopics(repair.Option("route.topic."), o.RouteTopicRegex, o.RouteTopicReplacement)
	if err != nil {
		return Targets{}, err
	}
	switch o.RouteTopicRegex {
	case "(?<routedByValue>.*)", "(.*)", ".*":
	default: // a value that does not match is the topic itself
		return Targets{}, nil
	}
	const value = "\x00" // which no replacement has
	name, err := t.route(value)
	before, after, affixed := strings.Cut(name, value)
	switch {
	case err != nil || strings.Contains(after, value):
		return Targets{}, err
	case affixed:
		return Targets{Before: before, After: after, Affixed: true}, nil
	}
	return Targets{Fixed: name}, nil
}
