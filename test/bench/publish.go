package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The published files, relative to the repository. The page and the chart are generated from the results.
const (
	resultsFile = "test/bench/results.json"
	pageFile    = "docs/benchmarks.md"
	chartFile   = "docs/benchmarks.svg"
)

var generated = map[string]string{pageFile: pageTemplate, chartFile: chartTemplate}

// keptResults returns the published results that this run does not replace. Figures of different runs are not comparable, so
// a section is always replaced as a whole.
func (o *options) keptResults() ([]*board, error) {
	if len(o.parts) == 0 {
		return nil, nil
	}
	boards, err := loadResults(o.root)
	return slices.DeleteFunc(boards, func(b *board) bool { return slices.Contains(o.parts, b.Section) }), err
}

// publish replaces all published results, and regenerates the page.
func publish(root string, measured ...*board) error {
	r := report{Published: true}
	for _, c := range catalog() {
		if i := slices.IndexFunc(measured, func(b *board) bool { return b.Title == c.title }); i >= 0 {
			r.Boards = append(r.Boards, measured[i].public())
		}
	}
	if len(r.Boards) == 0 {
		return fmt.Errorf("%s has no results; run the benchmark with -write from the repository's root", resultsFile)
	}
	data, err := json.MarshalIndent(r.Boards, "", " ")
	if err != nil {
		return fmt.Errorf("encode the results: %w", err)
	}
	if err := os.WriteFile(filepath.Join(root, resultsFile), append(data, '\n'), 0o644); err != nil {
		return err
	}
	for file, template := range generated {
		text, err := r.text(template)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(root, file), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func loadResults(root string) (boards []*board, err error) {
	data, err := os.ReadFile(filepath.Join(root, resultsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &boards)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", resultsFile, err)
	}
	return boards, nil
}

// public returns the board without the baseline, and with only the metrics that its table shows.
func (b *board) public() *board {
	p := *b
	p.Names = slices.DeleteFunc(slices.Clone(b.Names), func(name string) bool { return strings.HasPrefix(name, nameBaseline) })
	p.Runs = map[string][]result{}
	for _, name := range p.Names {
		p.Runs[name] = make([]result, len(b.Runs[name]))
		for round, r := range b.Runs[name] {
			if r == nil {
				continue
			}
			kept := result{}
			for _, m := range columns[b.Section] {
				if value, ok := r[m]; ok {
					kept[m] = math.Round(value*1000) / 1000
				}
			}
			p.Runs[name][round] = kept
		}
	}
	return &p
}
