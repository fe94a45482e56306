package debezium

import (
	"fmt"

	"go.yaml.in/yaml/v3"
)

// Together with textfile.MaxSize these limits keep the cost of an import linear in its input.
const (
	maxDepth        = 100     // of maps and lists, with aliases followed
	maxExpansion    = 8 << 20 // bytes that aliases and embedded files add to a file
	nodeSize        = 16      // bytes that a node counts beyond its text
	maxTransforms   = 100     // also of predicates
	maxPlaceholders = 1000    // resolved in one import
	maxSuggestions  = 20      // unknown keys for which a similar name is searched
)

var (
	errTooDeep          = fmt.Errorf("nested deeper than %d levels, or an alias refers to itself", maxDepth)
	errExpansion        = fmt.Errorf("aliases, merge keys and embedded files expand to more than %d MiB", maxExpansion>>20)
	errManyPlaceholders = fmt.Errorf("the configuration has more than %d placeholders", maxPlaceholders)
)

// checkLimits visits a document as the finder will, so that the finder needs no checks of
// its own. aliasLine is the line of the outermost alias that led to n, or 0.
func (f *finder) checkLimits(n *yaml.Node, depth, aliasLine int) error {
	if aliasLine != 0 {
		f.expansion += nodeSize + len(n.Value)
	}
	switch {
	case depth > maxDepth:
		return fmt.Errorf("line %d: %w", n.Line, errTooDeep)
	case aliasLine != 0 && f.expansion > maxExpansion:
		return fmt.Errorf("line %d: %w", aliasLine, errExpansion)
	case n.Kind == yaml.AliasNode && aliasLine == 0:
		return f.checkLimits(n.Alias, depth, n.Line)
	case n.Kind == yaml.AliasNode:
		return f.checkLimits(n.Alias, depth, aliasLine)
	}
	for _, child := range n.Content {
		if err := f.checkLimits(child, depth+1, aliasLine); err != nil {
			return err
		}
	}
	return nil
}
