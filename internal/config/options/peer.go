package options

import (
	"fmt"
	"maps"
	"slices"
)

// ParseValues is Parse for a library. The values are verbatim, and are read like a shared file that
// takes precedence over those in the option config.
func (s *Set) ParseValues(values map[string]string) error {
	var given []Assignment
	var mistakes []error
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if s.inFile(name) == nil {
			mistakes = append(mistakes, s.unknown("option ", name, s.fileNames()))
			continue
		}
		given = append(given, Assignment{Name: name, Text: values[name], Source: Source{Kind: Flag}})
	}
	return s.parse(given, mistakes, nil)
}

// ParseAsPeerOf sets the options as if the other program's configuration, from all of its sources, were one
// shared file. It leaves out the options that skip selects; their names have no prefix.
func (s *Set) ParseAsPeerOf(other *Set, skip func(name string) bool) error {
	var lines []Assignment
	var mistakes []error
	for o := range other.each() {
		if o.source.Kind != Default && !o.info && !o.lacks && o.name != configName && !skip(o.name) {
			lines = append(lines, Assignment{Name: o.name, Text: o.text, Source: o.source})
		}
	}
	for _, line := range other.peerLines {
		if name, _ := s.sharing.cutPrefix(line.Name); skip(name) {
			continue
		}
		var err error
		if line.Text, err = line.value(s.inFile(line.Name)); err != nil {
			mistakes = append(mistakes, fmt.Errorf("%s: %w", line.Source.label(line.Name), err))
			continue
		}
		lines = append(lines, line.Assignment)
	}
	mistakes = append(mistakes, s.apply(s.ownLines(lines, s.hasPeerLine(lines)))...)
	if report := s.report(slices.Concat(mistakes, s.missing(), s.broken())); report != nil {
		return report
	}
	return nil
}

func (s *Set) hasPeerLine(lines []Assignment) bool {
	return slices.ContainsFunc(lines, func(line Assignment) bool { return s.byName[line.Name] == nil })
}
