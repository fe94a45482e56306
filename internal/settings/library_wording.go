package settings

import (
	"regexp"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/config/sharedfile"
)

// libraryPhrases replace the binary's -setup, in this order.
var libraryPhrases = []struct {
	binary  *regexp.Regexp
	library string
}{
	{regexp.MustCompile(`-?\bsetup\.url\b( \(or OUTBOX_RELAY_SETUP_URL\))?|\bOUTBOX_RELAY_SETUP_URL\b( \(or -?setup\.url\))?`), "adminURL"},
	{regexp.MustCompile(`-setup -slot\.recover -table\.field\.position (\S+)`), "-setup, adding slot.recover=true and table.field.position=$1"},
	{regexp.MustCompile(`-setup -table\.field\.position (\S+)`), "-setup, adding table.field.position=$1"},
	{regexp.MustCompile(`outbox-relay with the same options and -setup`), "outboxrelay.Setup with the same Config"},
	{regexp.MustCompile(`outbox-relay with -slot\.recover -setup|-setup with -slot\.recover`), "outboxrelay.Setup with slot.recover=true"},
	{regexp.MustCompile(`(^|\s|\()(?:outbox-relay (?:with )?)?-setup($|[^.\w]|\.\s|\.$)`), "${1}outboxrelay.Setup$2"},
	{regexp.MustCompile(`\brun outboxrelay\.Setup`), "call outboxrelay.Setup"},
}

var (
	// binaryCommand matches the rest of a line that runs a binary, whose flags keep their dashes.
	binaryCommand = regexp.MustCompile(`\boutbox-(relay|pruner) (with (the same options and )?)?-.*`)
	flagName      = regexp.MustCompile(`(^|[\s(])-([a-z][\w.-]*\w)`)
)

// LibraryWording rewrites a message for a program that embeds the relay: options lose their dash, and
// -setup becomes outboxrelay.Setup. Commands that only the binaries have stay as they are.
func LibraryWording(message string) string {
	for _, phrase := range libraryPhrases {
		message = phrase.binary.ReplaceAllString(message, phrase.library)
	}
	names := slices.Concat(sharedfile.Relay().Peer, sharedfile.Pruner().Peer)
	withoutDash := func(match string) string {
		parts := flagName.FindStringSubmatch(match)
		name := strings.TrimPrefix(parts[2], sharedfile.Prefix)
		if !slices.Contains(names, name) && name != "config" || binaryAdvice(name) == runBinary {
			return match
		}
		return parts[1] + parts[2]
	}
	var reworded strings.Builder
	for line := range strings.Lines(message) {
		command := len(line)
		if at := binaryCommand.FindStringIndex(line); at != nil {
			command = at[0]
		}
		reworded.WriteString(flagName.ReplaceAllStringFunc(line[:command], withoutDash) + line[command:])
	}
	return reworded.String()
}

// rewordedError has the library's wording, and still matches its cause.
type rewordedError struct{ cause error }

func (e *rewordedError) Error() string { return LibraryWording(e.cause.Error()) }
func (e *rewordedError) Unwrap() error { return e.cause }

// Reworded returns err with LibraryWording applied to its message, or nil for nil.
func Reworded(err error) error {
	if err == nil {
		return nil
	}
	return &rewordedError{err}
}
