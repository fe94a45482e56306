// Package test defines the quick tier, which go test ./... and make test run. The suites are in its subdirectories.
//
// A test that needs only Go is always in that tier. One that needs a server or a tool is in it if it is next to the
// product's code and not in slow.txt, or if it belongs to a suite and is in quick.txt. Package need skips the others.
package test

import (
	_ "embed"
	"slices"
	"strings"
)

var (
	//go:embed quick.txt
	quick string
	//go:embed slow.txt
	slow string
)

// IsSuite reports whether a package, such as ./test/e2e, is one of the suites and not a part of the product.
func IsSuite(dir string) bool { return strings.HasPrefix(dir, "./test/") }

// IsLong reports whether a top-level test that needs more than Go is outside the quick tier. dir is its package, such as ./router.
func IsLong(dir, name string) bool {
	isIn := func(list string) bool { return slices.Contains(strings.Split(list, "\n"), dir+" "+name) }
	if IsSuite(dir) {
		return !isIn(quick)
	}
	return isIn(slow)
}
