// Package skipped tells -check which tests an error has prevented. The tests report through their context, because the
// results of the public packages have no field for an error that need not stop a relay.
package skipped

import (
	"context"
	"fmt"
	"slices"
)

type key struct{}

// Collect returns a context for tests that run in one goroutine, and a function that returns a sentence for each skipped one.
func Collect(ctx context.Context) (_ context.Context, sentences func() []string) {
	found := new([]string)
	return context.WithValue(ctx, key{}, found), func() []string { return *found }
}

// Report records that cause has prevented the test of subject. It does nothing unless ctx comes from Collect.
func Report(ctx context.Context, subject string, cause error) {
	sentence := fmt.Sprintf("%s was not checked: %v", subject, cause)
	if found, ok := ctx.Value(key{}).(*[]string); ok && !slices.Contains(*found, sentence) {
		*found = append(*found, sentence)
	}
}
