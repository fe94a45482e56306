package main

import (
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
)

// All imported packages are initialized before this variable.
var wordingUsedByImports = repair.WordingUsed()

func TestNoMessageIsComposedDuringInitialization(t *testing.T) {
	t.Parallel()
	if wordingUsedByImports {
		t.Error("a package-level variable names an option, so its wording depends on the import order; use a function or repair.Sentinel")
	}
}
