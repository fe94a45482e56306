package repair

import (
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/outbox-relay/outbox-relay/internal/base/shell"
)

// The operator of a binary types flags, and the author of an application edits outboxrelay.Config, so the same advice has
// two wordings. A process is only ever one of the two. Each message is therefore composed once, in the process's wording,
// and errors, the log and the status page agree without any of them looking inside a finished message.
var library bool

// UseLibraryWording makes all messages of the process address the author of an application.
// Only package librarywording calls it, while the program is initialized.
func UseLibraryWording() { library = true }

var wordingUsed atomic.Bool

// WordingUsed reports whether any message has been composed. Tests use it to prove that no package composes one while it is
// initialized, when the wording may not be chosen yet.
func WordingUsed() bool { return wordingUsed.Load() }

// Sentinel returns an error for a package-level variable. Its text is composed when it is read.
func Sentinel(text func() string) error { return &sentinel{text} }

type sentinel struct{ text func() string }

func (s *sentinel) Error() string { return s.text() }

// Either returns the first text in a binary, and the second in an application.
func Either(inBinary, inLibrary string) string {
	wordingUsed.Store(true)
	if library {
		return inLibrary
	}
	return inBinary
}

// Option names an option in a sentence: -slot.name in a binary, and slot.name in an application.
// It is not for commands that only the binaries have, such as -check and -resend, which always keep their dash.
func Option(name string) string { return Either("-"+name, name) }

// Setting names an option with its value in a sentence: -mode polling in a binary, and mode=polling in an application.
func Setting(name, value string) string {
	return Either(flag(name, value, shell.Quote(value)), name+"="+value)
}

// flag writes an option as the command line takes it. A Boolean or empty value cannot be a separate argument.
func flag(name, value, quoted string) string {
	switch value {
	case "true":
		return "-" + name
	case "false", "":
		return "-" + name + "=" + value
	}
	return "-" + name + " " + quoted
}

// Options are options for the reader to copy, usually from a line of their own.
type Options []setting

type setting struct {
	name, value string
	flag        string
}

// With returns a list of one option. The values "true" and "false" are those of a Boolean option.
func With(name, value string) Options { return Options{}.With(name, value) }

// With adds an option. The values "true" and "false" are those of a Boolean option.
func (o Options) With(name, value string) Options {
	return append(o, setting{name, value, flag(name, value, shell.Quote(value))})
}

// WithText adds an option whose value is data, such as an event's id, which may well be the word "true".
func (o Options) WithText(name, value string) Options {
	return append(o, setting{name, value, "-" + name + " " + shell.Quote(value)})
}

// WithQuoted is WithText for a value that the command line shows in quotes, whether or not it needs them.
func (o Options) WithQuoted(name, value string) Options {
	return append(o, setting{name, value, "-" + name + " '" + strings.ReplaceAll(value, "'", `'\''`) + "'"})
}

// String returns flags for a shell in a binary, and entries for the map Config.Options in an application.
func (o Options) String() string {
	var flags, entries []string
	for _, s := range o {
		flags = append(flags, s.flag)
		entries = append(entries, strconv.Quote(s.name)+": "+strconv.Quote(s.value))
	}
	return Either(strings.Join(flags, " "), strings.Join(entries, ", "))
}

// SetupName names the setup where it is the subject of a sentence.
func SetupName() string { return Either("-setup", "outboxrelay.Setup") }

// SetupCommand is SetupName for a reader who may not know which program has the setup.
func SetupCommand() string { return Either("outbox-relay -setup", "outboxrelay.Setup") }

// RunSetup tells the reader to run the setup.
func RunSetup() string { return Either("run -setup", "call outboxrelay.Setup") }

// RunSetupWithSameOptions is RunSetup in a message of a running relay or pruner.
func RunSetupWithSameOptions() string {
	return Either("run outbox-relay with the same options and -setup", "call outboxrelay.Setup with the same Config")
}

// ApplyMigration is the alternative to the setup, for a database that only a migration tool may change.
func ApplyMigration() string {
	return Either("apply a migration from -print-ddl=migration", "apply a migration (see docs/setup.md#migration-tools)")
}

// SetupURL names the administrator's connection string, which outboxrelay.Setup takes as an argument.
// For a binary, it names the variable, because the flag would show the password in the process list.
func SetupURL() string { return Either("OUTBOX_RELAY_SETUP_URL", "adminURL") }
