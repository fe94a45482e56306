// Command render prints a chart's objects as helm template does, for the tests of the main module. It has only Helm's
// template engine, which builds in a fraction of the time that the whole program takes.
//
//	render CHART <values.yaml
package main

import (
	"fmt"
	"io"
	"os"

	"github.com/outbox-relay/outbox-relay/test/deploy/lint"
)

func main() {
	if err := run(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(chart string) error {
	values, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	objects, err := lint.Render(chart, "shop", values)
	for _, object := range objects {
		fmt.Printf("---\n%s\n", object)
	}
	return err
}
