package options

import (
	"context"
	"fmt"
	"strings"
)

// markdownReference implements -print-options: one table for each group.
func (s *Set) markdownReference(context.Context, *InfoError) (string, error) {
	var text strings.Builder
	for _, group := range s.inOrder() {
		fmt.Fprintf(&text, "### %s\n\n| option, environment variable | value | default | meaning |\n|---|---|---|---|\n", group.title)
		for _, option := range group.options {
			text.WriteString(option.markdownRow(s.prefix))
		}
		text.WriteString("\n")
	}
	return text.String(), nil
}

var markdownEscaper = strings.NewReplacer(`\`, `\\`, "|", `\|`, "<", "&lt;", "*", `\*`, "__", `\_\_`)

func (o *Option) markdownRow(variablePrefix string) string {
	names := "`-" + o.name + "`"
	if !o.info {
		names += "<br>`" + variablePrefix + variable(o.name) + "`"
	}
	word, help := o.describe()
	values := markdownEscaper.Replace(word)
	switch {
	case len(o.allowed) > 0:
		values = "`" + strings.Join(o.allowed, "`, `") + "`"
	case o.variant != "":
		values = "`true`, `false`, `" + o.variant + "`"
	case o.bool && !o.info:
		values = "`true`, `false`"
	}
	var defaultValue string
	switch {
	case o.def != "":
		defaultValue = "`" + strings.ReplaceAll(o.show(o.def), "|", `\|`) + "`"
	case o.required:
		defaultValue = "required"
	}
	return fmt.Sprintf("| %s | %s | %s | %s |\n", names, values, defaultValue, markdownEscaper.Replace(help))
}
