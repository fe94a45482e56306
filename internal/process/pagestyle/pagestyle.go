// Package pagestyle has the style sheet that the pages of the relay and the pruner share.
package pagestyle

import _ "embed"

// CSS is the style sheet. Each page includes it inline, so that it loads no other resource.
//
//go:embed page.css
var CSS string
