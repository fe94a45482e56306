package options

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/base/textfile"
)

// maxFileMistakes keeps the report on a file that is not a configuration at all readable.
const maxFileMistakes = 50

// fileResult is what came of all -config files.
type fileResult struct {
	out      []Assignment // a later file's behind those of an earlier one
	foreign  []ConfigFile // for the importer
	unread   bool         // one of them could not be read
	mistakes []error
}

func (s *Set) readFiles(paths []string) (r fileResult) {
	var files []ConfigFile
	var owners []Owner
	for _, path := range paths {
		content, err := readFile(path)
		if err != nil {
			r.unread, r.mistakes = true, append(r.mistakes, fmt.Errorf("%s: %w", repair.Option(configName), err))
			continue
		}
		owner := Own
		if s.importer != nil {
			owner = s.importer.Owner(content, func(name string) bool { return s.byName[name] != nil })
		}
		files, owners = append(files, ConfigFile{Name: path, Content: content}), append(owners, owner)
	}
	importing := slices.Contains(owners, Foreign)
	var forPeer []string
	for i, file := range files {
		if importing && owners[i] != Own {
			r.foreign = append(r.foreign, file)
			continue
		}
		as, errs := s.readLines(file.Name, file.Content)
		if len(errs) > 0 && s.sharing.PeerImports != nil && s.sharing.PeerImports(file.Content) {
			forPeer = append(forPeer, file.Name)
			continue
		}
		r.out, r.mistakes = append(r.out, as...), append(r.mistakes, errs...)
	}
	if len(forPeer) > 0 {
		r.unread, r.mistakes = true, append(r.mistakes, s.convertWithPeer(forPeer, paths))
	}
	return r
}

// readFile reads a file, a pipe, or the standard input for "-".
func readFile(path string) ([]byte, error) {
	if path == "-" {
		path = "/dev/stdin"
	}
	content, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	if bytes.Contains(content, []byte{0}) {
		return nil, fmt.Errorf("%s is binary, or UTF-16 without a byte order mark; save it as UTF-8", path)
	}
	if !bytes.Contains(bytes.TrimSpace(content), []byte("\n")) { // The lines may end in CR alone.
		content = bytes.ReplaceAll(content, []byte("\r"), []byte("\n"))
	}
	return content, nil
}

// readLines reads name=value lines, and skips blank lines and comments. A - before the name
// is allowed, so that flags can be pasted, and so are the lines of a .env file. No mistake quotes a line, which may hold a secret.
func (s *Set) readLines(path string, content []byte) (out []Assignment, mistakes []error) {
	seen, shared := map[string]Source{}, s.isShared(content)
	at := Source{Kind: File, Where: path}
	for line := range strings.Lines(string(content)) {
		at.Line++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		if len(mistakes) == maxFileMistakes {
			return s.ownLines(out, shared), append(mistakes, fmt.Errorf("%s: too many errors; the rest of the file was not read", at.position()))
		}
		if line = s.fromVariable(line, shared); line == "" {
			continue
		}
		name, text, escaped, err := s.cutEscapedLine(line)
		if !escaped {
			name, text, err = s.readLine(line, seen, shared)
		} else if err == nil {
			err = s.fileName(name, seen)
		}
		if err != nil {
			mistakes = append(mistakes, fmt.Errorf("%s: %w", at.position(), err))
			continue
		}
		seen[name] = at
		written := text
		if !escaped {
			_, written, _ = strings.Cut(line, "=")
		}
		s.keepForPeer(peerLine{Assignment: Assignment{Name: name, Text: written, Source: at}, exact: escaped})
		out = append(out, Assignment{name, text, at, nil})
	}
	if len(out) == 0 && len(mistakes) == 0 {
		mistakes = append(mistakes, fmt.Errorf("%s: the file is empty or contains only comments", path))
	}
	return s.ownLines(out, shared), mistakes
}

// fromVariable rewrites a line that sets an option's environment variable as name=value, and leaves other
// lines alone. It returns "" for an empty variable, which sets nothing in the environment either.
func (s *Set) fromVariable(line string, shared bool) string {
	name, text, hasValue := strings.Cut(strings.TrimPrefix(line, "export "), "=")
	operator := "="
	if before, escaped := strings.CutSuffix(name, ":"); escaped {
		name, operator = before, ":="
	}
	name = strings.TrimSpace(name)
	option := s.peerVariable(name)
	if !hasValue || option == "" && !strings.HasPrefix(name, s.prefix) {
		return line
	}
	if byVariable, _ := s.variables(); byVariable[name] != nil {
		if option = byVariable[name].name; shared && s.sharing.OwnPrefix {
			option = s.sharing.Prefix + option
		}
	}
	switch {
	case option == "":
		return name + "=" + text
	case text == "" && operator == "=":
		return ""
	default:
		return option + operator + text
	}
}

// optionName removes the spaces around the name in a line, and the dashes of a pasted flag.
func optionName(written string) string {
	return strings.TrimPrefix(strings.TrimPrefix(strings.TrimSpace(written), "-"), "-")
}

// base64End matches the last line of a PEM block, which must not be quoted as an unknown option.
var base64End = regexp.MustCompile(`^[A-Za-z0-9]+==?$`)

func (s *Set) readLine(line string, seen map[string]Source, shared bool) (name, value string, err error) {
	name, text, hasValue := strings.Cut(line, "=")
	name = optionName(name)
	word := leadingName.FindString(name)
	switch o := s.inFile(word); {
	case hasValue && word != "" && word == name && (o != nil || !base64End.MatchString(line)):
	case o == nil:
		return "", "", errors.New("not of the form name=value")
	case o.bool && word == name:
		return "", "", fmt.Errorf("not of the form name=value; write %s=true", word)
	default:
		return "", "", fmt.Errorf("not of the form name=value; write %s=VALUE", word)
	}
	if err := s.fileName(name, seen); err != nil {
		return "", "", err
	}
	o := s.inFile(name)
	if shared && o.name == name && o.syntax == identifierUnlessSharedSyntax {
		o = &Option{syntax: plainSyntax}
	}
	if value, err = o.interpret(text); err != nil {
		return "", "", fmt.Errorf("%s: %w", name, err)
	}
	return name, value, nil
}

// fileName says what is wrong with an option's name in a file.
func (s *Set) fileName(name string, seen map[string]Source) error {
	o := s.inFile(name)
	if o == nil && strings.HasPrefix(name, s.prefix) {
		_, known := s.variables()
		return s.unknown("variable ", name, known)
	}
	if o == nil {
		return s.unknown("option ", name, s.fileNames())
	}
	if o.info || o.name == configName {
		return fmt.Errorf("%s is only valid on the command line", name)
	}
	if first, again := seen[name]; again {
		return fmt.Errorf("%s is set twice, first at %s", name, first.position())
	}
	return nil
}

// ConfigFile is a -config file as it was read.
type ConfigFile struct {
	Name    string
	Content []byte
}

// Owner says which program a -config file was written for.
type Owner int

const (
	// Own is a file of this program's name=value lines.
	Own Owner = iota
	// Shared is valid for both programs. It is imported only together with a Foreign file.
	Shared
	// Foreign is the other program's file.
	Foreign
)

// Importer turns another program's configuration into options of this one. It is
// given all of it at once, because one file may complete another.
type Importer interface {
	// Owner classifies a file. isOption recognizes this program's options.
	Owner(content []byte, isOption func(name string) bool) Owner
	// Import returns the options that come of the files and the environment, and everything that cannot be taken over.
	// What a stronger source gives for an option settles a doubt about it.
	Import(files []ConfigFile, env []string, given func(option string) (value string, given bool)) ([]Assignment, []error)
}

// SetImporter makes Parse offer -config files and the environment to i before it
// reads them itself. Imported options are weaker than name=value files.
// reads is what the help says about the files.
func (s *Set) SetImporter(i Importer, reads string) {
	s.importer = i
	s.byName[configName].help += reads
}

// importAll gives the importer, if there is one, the files that it claimed. Of the stronger sources the strongest comes last.
func (s *Set) importAll(files []ConfigFile, env []string, stronger ...[]Assignment) ([]Assignment, []error) {
	if s.importer == nil {
		return nil, nil
	}
	given := func(name string) (value string, given bool) {
		for _, a := range slices.Concat(stronger...) {
			if a.Name == name {
				value, given = a.Text, true
			}
		}
		return value, given
	}
	imported, mistakes := s.importer.Import(files, env, given)
	imported = slices.DeleteFunc(imported, func(a Assignment) bool {
		if s.byName[a.Name] != nil {
			return false
		}
		mistakes = append(mistakes, s.unknown("option ", a.Name, s.names()))
		return true
	})
	return imported, mistakes
}
