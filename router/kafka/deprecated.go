package kafka

import "context"

// Survey is the result of Inspect.
//
// Deprecated: Use Facts.
type Survey = Facts

// TopicSurvey describes one topic of a Survey.
//
// Deprecated: Use TopicFacts.
type TopicSurvey = TopicFacts

// Inspect queries a cluster without changing it.
//
// Deprecated: Use Check.
func Inspect(ctx context.Context, cfg Config, topics Topics) (*Survey, error) {
	return Check(ctx, cfg, topics)
}
