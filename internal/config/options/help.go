package options

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
)

// asked returns what the command line asks to be printed, -help before everything else; nil for nothing.
func (s *Set) asked(line []Assignment) *InfoError {
	for _, g := range s.groups {
		for _, o := range g.options {
			for _, a := range slices.Backward(line) {
				if value, err := o.allow(a.Text); o.info && a.Name == o.name && err == nil {
					return &InfoError{Name: o.name, Value: value, text: o.answer}
				}
			}
		}
	}
	return nil
}

func (s *Set) help(_ context.Context, asked *InfoError) (string, error) {
	var b strings.Builder
	if named := s.family(asked.Value); len(named) > 0 {
		usage(&b, named)
		return b.String(), nil
	}
	err := s.Usage(&b, asked.Value == "all")
	return b.String(), err
}

// family returns the option with a name, and those whose names continue it after a dot.
func (s *Set) family(name string) []*Option {
	return slices.DeleteFunc(slices.Collect(s.each()), func(o *Option) bool { return !strings.HasPrefix(o.name+".", name+".") })
}

// width is that of the narrowest terminal Usage is written for, in columns.
const width = 80

// Usage prints the examples, and then all options by group, or the common ones in brief.
func (s *Set) Usage(w io.Writer, all bool) error {
	b := bufio.NewWriter(w)
	wrap(b, s.program.Summary, "")
	fmt.Fprint(b, "\nExamples:")
	for _, example := range s.program.Examples {
		fmt.Fprintf(b, "\n  %s\n", strings.ReplaceAll(example, "\n", "\n  "))
	}
	if all {
		s.allOptions(b)
	} else {
		s.commonOptions(b)
	}
	return b.Flush()
}

func (s *Set) allOptions(w io.Writer) {
	fmt.Fprintln(w)
	wrap(w, s.sources(), "")
	for _, g := range s.inOrder() {
		fmt.Fprintf(w, "\n%s:\n", g.title)
		usage(w, g.options)
	}
	fmt.Fprintln(w)
	wrap(w, s.program.Footer, "")
}

// commonOptions shows only the first clause of each help text, so that the help stays within two screens.
func (s *Set) commonOptions(w io.Writer) {
	fmt.Fprint(w, "\nCommon options:\n")
	var common []*Option
	for _, name := range s.program.Common {
		common = append(common, s.option(name))
	}
	if common == nil {
		common = slices.Collect(s.each())
	}
	for _, o := range common {
		head, _ := o.usage()
		fmt.Fprintln(w, head)
		wrap(w, o.summary(), "      ")
	}
	fmt.Fprintf(w, "\n-help all shows %d more options and the exit codes, and -help NAME one option.\n", len(s.byName)-len(common))
}

// sources says where values come from.
func (s *Set) sources() string {
	return "Each option can be set as a flag, as an environment variable (" + s.prefix +
		" plus the name in upper case, with _ for . and -), or as a name=value line in a -config file. " +
		"Flags override the environment, which overrides files."
}

// describe returns what the value is called and the help without its quotes.
func (o *Option) describe() (word, help string) {
	word, help = flag.UnquoteUsage(&flag.Flag{Usage: o.help})
	if !strings.Contains(o.help, "`") {
		word = o.word
	}
	return word, help
}

// usage prints options; those with one help text, such as a key's and a value's, stand together.
func usage(w io.Writer, options []*Option) {
	for i, o := range options {
		same := func(other *Option) bool { return other.help == o.help }
		if slices.ContainsFunc(options[:i], same) {
			continue
		}
		var text string
		for _, other := range options[i:] {
			if same(other) {
				var head string
				head, text = other.usage()
				fmt.Fprintln(w, head)
			}
		}
		wrap(w, text, "      ")
	}
}

// usage is the option's first line, and what it says of it.
func (o *Option) usage() (head, help string) {
	word, help := o.describe()
	if len(o.allowed) > 0 {
		word = strings.Join(o.allowed, "|")
	}
	head = o.head(word)
	if len(head) > width && len(o.allowed) > 0 { // a long choice goes into the text, unless that explains it
		head = o.head(o.word)
		if slices.ContainsFunc(o.allowed, func(value string) bool { return !strings.Contains(help, value) }) {
			help += "; one of " + strings.Join(o.allowed, ", ")
		}
	}
	if short, value, found := strings.Cut(head, " (default "); found && len(head) > width {
		head, help = short, help+" (default "+value
	}
	return head, help
}

// head names the option, its value, and what holds when it is not given, unless that is nothing.
func (o *Option) head(word string) string {
	head := "  -" + o.name
	if o.info && len(o.allowed) > 0 {
		return head + "[=" + word + "]"
	}
	if o.variant != "" {
		return head + "[=" + o.variant + "]"
	}
	if word != "" {
		head += " " + word
	}
	switch {
	case o.required && o.def == "":
		return head + " (required)"
	case o.def == "", o.bool && o.def == "false", o.info:
		return head
	}
	return head + " (default " + o.show(o.def) + ")"
}

// wrap prints words in lines of at most width columns. A single word that is longer gets a line of its own.
func wrap(w io.Writer, text, indent string) {
	column := 0
	for _, word := range strings.Fields(text) {
		switch {
		case column == 0:
			fmt.Fprint(w, indent, word)
			column = len(indent) + len(word)
		case column+1+len(word) > width:
			fmt.Fprint(w, "\n", indent, word)
			column = len(indent) + len(word)
		default:
			fmt.Fprint(w, " ", word)
			column += 1 + len(word)
		}
	}
	if column > 0 {
		fmt.Fprintln(w)
	}
}
