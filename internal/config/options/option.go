package options

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Group is options that belong together in Usage. Its methods declare options; each takes the destination, the
// name, the default and the help text. A word of the help in `backquotes` names the value in Usage, as in package
// flag. Declaring a name twice panics.
type Group struct {
	title   string
	set     *Set
	options []*Option
}

// Rule adds a rule to the group's Set.
func (g *Group) Rule(check func() error, names ...string) { g.set.Rule(check, names...) }

// String declares an option whose value is taken as it is.
func (g *Group) String(dst *string, name, def, help string, attrs ...Attr) {
	declare(g, dst, name, def, def, help, "string", parseString, attrs)
}

// Int declares an option for a whole number.
func (g *Group) Int(dst *int, name string, def int, help string, attrs ...Attr) {
	declare(g, dst, name, def, strconv.Itoa(def), help, "number", parseInt, attrs)
}

// Bool declares an option that is on when given without a value.
func (g *Group) Bool(dst *bool, name string, def bool, help string, attrs ...Attr) {
	declare(g, dst, name, def, strconv.FormatBool(def), help, "", parseBool, attrs).bool = true
}

// Duration declares an option for a length of time. It is written as Go writes it (5s, 1m30s) or in days (7d), except that a name
// that ends in ".ms" takes a whole number of milliseconds, as Kafka's and Debezium's options of such names do.
func (g *Group) Duration(dst *time.Duration, name string, def time.Duration, help string, attrs ...Attr) {
	if strings.HasSuffix(name, ".ms") {
		declare(g, dst, name, def, strconv.FormatInt(def.Milliseconds(), 10), help, "milliseconds", parseMillis, attrs)
		return
	}
	declare(g, dst, name, def, formatDuration(def), help, "duration", parseDuration, attrs)
}

// List declares an option for values separated by commas; blanks around them are dropped. As with every option
// the last one given counts, so that a wrapper's list can be replaced.
func (g *Group) List(dst *[]string, name string, def []string, help string, attrs ...Attr) {
	declare(g, dst, name, def, strings.Join(def, ","), help, "list", parseList, attrs)
}

// Parsed declares an option of a type of the caller's own, for instance a compiled regular expression. The error
// of parse should say only what is wrong, the option and its source are added. Unlike the other kinds the default
// is a text; parse must accept it.
func Parsed[T any](g *Group, dst *T, name, def, help string, parse func(string) (T, error), attrs ...Attr) {
	v, err := parse(def)
	if err != nil {
		panic("options: the default of " + name + ": " + err.Error())
	}
	declare(g, dst, name, v, def, help, "value", parse, attrs)
}

// Info declares an option, for the command line only, that asks for something to be printed instead of running: the
// first of several things if it is given without a value. Only an invalid command line prevents that; see
// InfoError.
func (g *Group) Info(name, help string, text Text, values ...string) {
	def := strings.Join(values[:min(1, len(values))], "")
	o := declare(g, new(string), name, def, def, help, "", parseString, []Attr{OneOf(values...)})
	o.bool, o.info, o.answer = true, true, text
}

// declare stores the default and adds the option to its group and set. word is what Usage calls the value.
func declare[T any](g *Group, dst *T, name string, def T, text, help, word string, parse func(string) (T, error), attrs []Attr) *Option {
	if g.set.byName[name] != nil {
		panic("options: " + name + " is declared twice")
	}
	*dst = def
	o := &Option{name: name, text: text, def: text, help: help, word: word, show: func(s string) string { return s }}
	o.set = func(text string) error {
		v, err := parse(text)
		for _, check := range o.checks {
			if err == nil {
				err = check(v)
			}
		}
		if err == nil {
			*dst = v
		}
		return err
	}
	for _, attr := range attrs {
		attr(o)
	}
	g.options = append(g.options, o)
	g.set.byName[name] = o
	return o
}

// Option is one declared option and, after Parse, its value's text and source.
type Option struct {
	name     string
	def      string // the default as text
	text     string // the effective value as text
	help     string
	word     string // what Usage calls the value
	bool     bool   // needs no value
	info     bool   // asks for something to be printed, and makes no sense in the environment or a file
	answer   Text   // of such an option
	allowed  []string
	variant  string // a value that a switch accepts besides true and false
	required bool
	checks   []func(value any) error
	set      func(text string) error // parses a text, checks it and stores it
	show     func(string) string
	syntax   valueSyntax
	isName   bool // see VerbatimName
	isPath   bool // see Path
	source   Source
	wrong    bool
	lacks    bool // the text is no value yet

	namesOption func(text string) bool // if set, the name of an option is allowed too
}

// assign stores one value. The error shows the value unless it is secret.
func (o *Option) assign(a Assignment) error {
	text, err := o.allow(a.Text)
	if err == nil {
		err = o.set(text)
	}
	if err != nil {
		o.wrong = true
		return o.refusal(a.Text, err)
	}
	o.text, o.source = text, a.Source
	return nil
}

// lack stores a text that is no value yet.
func (o *Option) lack(a Assignment) {
	o.wrong, o.lacks, o.text, o.source = true, true, a.Text, a.Source
}

// allow returns the allowed value that the text stands for: like Kafka and Debezium, in any case and with blanks around it.
func (o *Option) allow(text string) (string, error) {
	for _, value := range o.allowed {
		if strings.EqualFold(value, strings.TrimSpace(text)) {
			return value, nil
		}
	}
	switch {
	case len(o.allowed) == 0, o.namesOption != nil && o.namesOption(text):
		return text, nil
	case o.namesOption != nil:
		return "", fmt.Errorf("is not one of %s, or the name of an option", strings.Join(o.allowed, ", "))
	}
	return "", fmt.Errorf("is not one of %s", strings.Join(o.allowed, ", "))
}

// refusal puts the value in front of the reason, as far as it may be shown. The reason itself may quote the value
// (that of a parser from elsewhere often does), so it is dropped for a secret one.
func (o *Option) refusal(text string, reason error) error {
	shown := o.show(text)
	if shown == text {
		return fmt.Errorf("%q %w", text, reason)
	}
	return fmt.Errorf("the value %s is not valid", shown)
}

// Attr is a property of an option beyond its kind and default.
type Attr func(*Option)

// Required refuses a configuration in which the option has no value or an empty one.
func Required() Attr { return func(o *Option) { o.required = true } }

// OneOf allows these values only.
func OneOf(values ...string) Attr { return func(o *Option) { o.allowed = values } }

// Check adds a condition on values that were given (the default is trusted). T must be the type of the
// destination. The error is read behind the quoted value: "is not a valid slot name".
func Check[T any](check func(T) error) Attr {
	return func(o *Option) {
		o.checks = append(o.checks, func(value any) error { return check(value.(T)) })
	}
}

// AtLeast refuses values below low, whose text goes into the error.
func AtLeast[T cmp.Ordered](low T) Attr {
	return Check(func(v T) error {
		if v < low {
			return fmt.Errorf("is less than %v", low)
		}
		return nil
	})
}

// AtMost refuses values above high.
func AtMost[T cmp.Ordered](high T) Attr {
	return Check(func(v T) error {
		if v > high {
			return fmt.Errorf("is greater than %v", high)
		}
		return nil
	})
}

// NotEmpty refuses an empty text, for options whose empty value would be taken for something else.
func NotEmpty() Attr {
	return Check(func(s string) error {
		if strings.TrimSpace(s) == "" {
			return errors.New("is empty")
		}
		return nil
	})
}
