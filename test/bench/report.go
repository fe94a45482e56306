package main

import (
	"bytes"
	"embed"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"text/tabwriter"
	"text/template"
)

//go:embed *.tmpl
var texts embed.FS

var templates = template.Must(template.New("").Funcs(template.FuncMap{"thousands": thousands}).ParseFS(texts, "*.tmpl"))

// report is all that was measured, and what the templates show.
type report struct {
	options
	Facts  facts
	Drains []*board
	Lives  []*board
	Goals  [][]string // lines of a table
}

// write writes the page and its chart into a folder.
func (r *report) write(dir string) error {
	for template, file := range map[string]string{"report.md.tmpl": "benchmark-results.md", "chart.svg.tmpl": "benchmarks.svg"} {
		text, err := r.text(template)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, file), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func (r *report) text(name string) ([]byte, error) {
	var b bytes.Buffer
	if err := templates.ExecuteTemplate(&b, name, r); err != nil {
		return nil, fmt.Errorf("write the report: %w", err)
	}
	return b.Bytes(), nil
}

func (r *report) DrainTable() string {
	return compared(r.Drains, speed, cpu, serverCPU, brokerCPU, wal, memory)
}

func (r *report) LiveTable() string {
	return compared(r.Lives, median, tail, share, first, recovery)
}

func (r *report) GoalTable() string {
	return table([]string{"", "goal", "limit", "measured", "met"}, r.Goals)
}

// compared has a line for each contender of each board. Its last column compares the board's relay with it.
func compared(boards []*board, metrics ...*metric) string {
	head := []string{"", ""}
	for _, m := range metrics {
		head = append(head, m.name)
	}
	var lines [][]string
	for _, b := range boards {
		title := b.title
		for _, name := range b.names {
			line := []string{title, name}
			for _, m := range metrics {
				line = append(line, cell(m.print, sum(b.values(name, m))))
			}
			lines = append(lines, append(line, cell(times, sum(b.ratios(name, metrics[0])))))
			title = ""
		}
	}
	return table(append(head, "relay ÷ this, "+metrics[0].name), lines)
}

// cell is the median, and behind it the range if there is one; a dash for what was not measured.
func cell(print func(float64) string, s spread) string {
	switch {
	case math.IsNaN(s.median):
		return "–"
	case print(s.min) == print(s.max):
		return print(s.median)
	}
	return fmt.Sprintf("%s (%s–%s)", print(s.median), print(s.min), print(s.max))
}

// table is Markdown that can be read as text, too.
func table(head []string, lines [][]string) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 1, ' ', 0)
	rule := make([]string, len(head))
	for i := range rule {
		rule[i] = "---"
		if i > 1 {
			rule[i] = "---:"
		}
	}
	for _, line := range append([][]string{head, rule}, lines...) {
		fmt.Fprintln(w, "| "+strings.Join(line, "\t| ")+"\t|")
	}
	w.Flush()
	return b.String()
}

// thousands prints whole numbers with commas: 54,321.
func thousands(v float64) string {
	text := strconv.FormatFloat(v, 'f', 0, 64)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

func times(v float64) string { return significant(v) + "×" }

// significant prints three significant digits, but no more than three behind the point, and none less before it.
func significant(v float64) string {
	if v >= 100 {
		return thousands(v)
	}
	return strconv.FormatFloat(v, 'f', min(3, 2-int(math.Floor(math.Log10(max(v, 0.001))))), 64)
}
