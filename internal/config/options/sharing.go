package options

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/shell"
)

// Sharing lets two programs read one file. Each ignores the options that only the other has.
// The command line and the environment still accept only a program's own options.
type Sharing struct {
	// PeerProgram is the other program's name, from which the names of its variables follow.
	PeerProgram string
	// Peer is the names of the other program's options.
	Peer []string
	// Prefix, before an option's name, addresses a line to only one of the two programs.
	Prefix string
	// OwnPrefix reports that this program is the one addressed. A line with the prefix takes
	// precedence over a line without it in the same file.
	OwnPrefix bool
	// Conflicting are options that both programs have, but that cannot have one value. In a shared
	// file, they belong to the other program unless they have the prefix.
	Conflicting []string
	// Replaces lists, for an option set with the prefix, further options that then belong to the other program.
	Replaces map[string][]string
	// Overrides extends an entry of Replaces to a value from a flag, a variable or another file, provided that
	// a shared file sets one of the listed options. Otherwise the file only completes that value.
	Overrides map[string][]string
	// PeerImports recognizes a Debezium configuration, which only the other program can read. It is asked only about
	// a file with errors, which are then replaced by the advice to convert the file.
	PeerImports func(content []byte) bool
}

// Share makes Parse accept files that also configure another program.
func (s *Set) Share(sharing Sharing) { s.sharing = sharing }

// PeerValue returns the value that the files give an option of the other program, if this program does not use that line.
// The name has no prefix. The value is not validated.
func (s *Set) PeerValue(name string) (text string, ok bool) {
	text, ok = s.peerValues[name]
	return text, ok
}

// ParseShared declares options apart from this program's, and sets them as the other program reads the shared files.
// That includes the lines that this program has replaced. The error is about invalid values; rules are run only for their effects.
func (s *Set) ParseShared(declare func(*Group)) error {
	peer := New(Program{Name: s.sharing.PeerProgram})
	peer.credentials = s.credentials
	declare(peer.Group(""))
	mistakes := peer.apply(slices.DeleteFunc(slices.Clone(s.bothLines), func(line Assignment) bool { return peer.byName[line.Name] == nil }))
	peer.broken()
	return errors.Join(mistakes...)
}

// RecordShared makes the shared files' lines the effective text and source of options whose values the program has copied from ParseShared.
func (s *Set) RecordShared(names []string) {
	for _, line := range s.bothLines {
		if o := s.byName[line.Name]; slices.Contains(names, o.name) {
			o.text, o.source = line.Text, line.Source
		}
	}
}

// RecordSharedPart is RecordShared for an option whose value may also come from a part of the shared option whole.
func (s *Set) RecordSharedPart(name, value, whole string) {
	o := s.byName[name]
	for _, line := range s.bothLines {
		if (line.Name == whole && o.source.Kind == Default) || (line.Name == name && line.Text == value) {
			o.text, o.source = value, line.Source
		}
	}
}

// FromSharedFile reports whether the option's value comes from a file that also configures the other program.
func (s *Set) FromSharedFile(name string) bool { return s.Source(name).Shared }

// inFile returns the option that gives a file's line its syntax, or nil if neither program has the name.
func (s *Set) inFile(name string) *Option {
	name, prefixed := s.sharing.cutPrefix(name)
	own, peer := s.byName[name], slices.Contains(s.sharing.Peer, name)
	switch {
	case prefixed && s.sharing.OwnPrefix:
		return own
	case prefixed && !peer:
		return nil
	case own == nil && peer:
		return &Option{name: name, syntax: peerSyntax}
	}
	return own
}

func (s *Sharing) cutPrefix(name string) (option string, prefixed bool) {
	if s.Prefix == "" {
		return name, false
	}
	return strings.CutPrefix(name, s.Prefix)
}

// fileNames returns the names that may be suggested for a line of a file.
func (s *Set) fileNames() []string {
	names := slices.Concat(s.names(), s.sharing.Peer)
	addressed := s.sharing.Peer
	if s.sharing.OwnPrefix {
		addressed = s.names()
	}
	for _, name := range addressed {
		names = append(names, s.sharing.Prefix+name)
	}
	return names
}

// peerVariable returns the name that a variable of the other program has in a file, or "" if it is none.
func (s *Set) peerVariable(name string) string {
	rest, found := strings.CutPrefix(name, variable(s.sharing.PeerProgram)+"_")
	i := slices.IndexFunc(s.sharing.Peer, func(option string) bool { return found && variable(option) == rest })
	switch {
	case i < 0:
		return ""
	case s.sharing.OwnPrefix:
		return s.sharing.Peer[i]
	}
	return s.sharing.Prefix + s.sharing.Peer[i]
}

// isShared reports whether a file has a line with the prefix, or an option or a variable that only the other program has.
func (s *Set) isShared(content []byte) bool {
	for line := range strings.Lines(string(content)) {
		name := leadingName.FindString(strings.TrimLeft(strings.TrimPrefix(strings.TrimSpace(line), "export "), "- "))
		if s.byName[name] == nil && s.inFile(name) != nil || s.peerVariable(name) != "" {
			return true
		}
	}
	return false
}

// convertWithPeer explains how to turn the files that only the other program reads into a shared file.
func (s *Set) convertWithPeer(imported, all []string) error {
	command := s.sharing.PeerProgram
	for _, path := range all {
		command += " -config " + shell.Quote(path)
	}
	// The shell empties the target before the command reads its input, so it must not be an existing configuration.
	target := "outbox.conf"
	if _, err := os.Stat(target); err == nil {
		target = "outbox.converted.conf"
	}
	return fmt.Errorf("%s: this looks like a configuration of Debezium or Kafka Connect, which only %s can read. "+
		"Convert it to a file for both programs, and pass that file with -config. "+
		"A connector also needs its worker's properties, so add a -config for those if this command lacks one:\n      %s -config.print=file > %s",
		strings.Join(imported, ", "), s.sharing.PeerProgram, command, target)
}

// peerLine is a line that only the other program reads.
type peerLine struct {
	Assignment
	exact bool // Text is the value; otherwise it may still have quotes and a comment
}

// value interprets the line with the syntax of the option that it sets.
func (l peerLine) value(o *Option) (string, error) {
	if l.exact {
		return l.Text, nil
	}
	return o.interpret(l.Text)
}

// keepForPeer records a line for ParseAsPeerOf, unless it sets one of this program's options.
func (s *Set) keepForPeer(line peerLine) {
	if s.byName[line.Name] == nil {
		s.peerLines = append(s.peerLines, line)
	}
}

// withoutReplaced applies Sharing.Overrides to the lines of all files.
func (s *Set) withoutReplaced(files, stronger []Assignment) []Assignment {
	for name, evidence := range s.sharing.Overrides {
		var effective Source
		for _, a := range slices.Concat(files, stronger) {
			if a.Name == name && a.Text != "" {
				effective = a.Source
			}
		}
		competes := slices.ContainsFunc(files, func(a Assignment) bool { return a.Source.Shared && slices.Contains(evidence, a.Name) })
		if prefixed := effective.Key != ""; effective.Kind == Default || effective.Shared || !prefixed && !competes {
			continue
		}
		files = slices.DeleteFunc(files, func(a Assignment) bool {
			return a.Source.Shared && slices.Contains(s.sharing.Replaces[name], a.Name)
		})
	}
	return files
}

// ownLines returns the lines of one file that apply to this program, and records the others for PeerValue.
func (s *Set) ownLines(lines []Assignment, shared bool) (own []Assignment) {
	var ceded []string // options whose line without the prefix is the other program's
	if shared {
		ceded = slices.Clone(s.sharing.Conflicting)
	}
	for _, line := range lines {
		if name, prefixed := s.sharing.cutPrefix(line.Name); prefixed && s.sharing.OwnPrefix {
			ceded = append(append(ceded, name), s.sharing.Replaces[name]...)
		}
	}
	for _, line := range lines {
		name, prefixed := s.sharing.cutPrefix(line.Name)
		if s.byName[line.Name] != nil && (shared || slices.Contains(ceded, name)) {
			s.bothLines = append(s.bothLines, line)
		}
		switch {
		case prefixed && s.sharing.OwnPrefix:
			line.Name, line.Source.Key = name, line.Name
			own = append(own, line)
		case prefixed || s.byName[name] == nil || slices.Contains(ceded, name):
			s.peerValues[name] = line.Text
		default:
			line.Source.Shared = shared
			own = append(own, line)
		}
	}
	return own
}
