package main

import (
	"bytes"
	"embed"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"text/template"
)

//go:embed *.tmpl
var texts embed.FS

const (
	pageTemplate  = "report.md.tmpl"
	chartTemplate = "chart.svg.tmpl"
)

var templates = template.Must(template.New("").Funcs(template.FuncMap{"rounded": rounded}).ParseFS(texts, "*.tmpl"))

// report is what the templates show.
type report struct {
	Boards    []*board
	Published bool // as a page of the docs, not on a terminal
}

func (r report) text(name string) ([]byte, error) {
	var b bytes.Buffer
	if err := templates.ExecuteTemplate(&b, name, r); err != nil {
		return nil, fmt.Errorf("render the report: %w", err)
	}
	return b.Bytes(), nil
}

// Runs describes the runs of the benchmark that the figures come from.
func (r report) Runs() (runs []facts) {
	for _, b := range r.Boards {
		if !slices.Contains(runs, b.Facts) {
			runs = append(runs, b.Facts)
		}
	}
	return runs
}

// RunName returns the letter by which the page refers to a run.
func (r report) RunName(run facts) string { return string(rune('A' + slices.Index(r.Runs(), run))) }

// Table returns the table of a section, whose first metric has a range and is related to the first program's. Without
// results it returns "".
func (r report) Table(s section) (string, error) {
	metrics, ok := columns[s]
	if !ok {
		return "", fmt.Errorf("unknown section %q", s)
	}
	boards := slices.DeleteFunc(slices.Clone(r.Boards), func(b *board) bool { return b.Section != s })
	if len(boards) == 0 {
		return "", nil
	}
	compared := slices.ContainsFunc(boards, func(b *board) bool { return len(b.Names) > 1 })
	main := metrics[0]
	head := []string{"Workload", "Program", "Runs", formats[main].heading}
	if s == largeOutboxes { // its lines are different jobs, whose ratio would mean nothing
		head[1], compared = "Operation", false
	}
	if compared {
		head = append(head, "Relative")
	}
	for _, m := range metrics[1:] {
		head = append(head, formats[m].heading)
	}
	var lines [][]string
	for _, b := range boards {
		title := b.Title
		if b.Rows > 0 {
			title += " (" + thousands(float64(b.Rows)) + " rows)"
		}
		for _, name := range b.Names {
			line := []string{title, name, strconv.Itoa(b.completed(name)), cell(formats[main].print, sum(b.values(name, main)))}
			if compared {
				line = append(line, cell(times, only(sum(b.values(name, main)).median/sum(b.values(b.Names[0], main)).median)))
			}
			for _, m := range metrics[1:] {
				shown := only(b.figure(name, m))
				if alsoWithRange[s] == m {
					all := sum(b.values(name, m))
					shown.min, shown.max = all.min, all.max
				}
				line = append(line, cell(formats[m].print, shown))
			}
			lines, title = append(lines, line), ""
		}
	}
	text := strings.TrimSuffix(table(head, lines), "\n")
	if len(r.Runs()) > 1 {
		text += "\n\nThese figures come from run " + r.RunName(boards[0].Facts) + "."
	}
	return text, nil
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
	w.Flush() //nolint:errcheck // a strings.Builder does not fail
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

func times(v float64) string { return strconv.FormatFloat(v, 'f', 2, 64) + "×" }

// significant prints three significant digits, but no more than three behind the point, and none less before it.
func significant(v float64) string {
	if v >= 100 {
		return thousands(v)
	}
	digits := 2 - int(math.Floor(math.Log10(max(math.Abs(v), 0.001))))
	return strconv.FormatFloat(v, 'f', min(3, max(0, digits)), 64)
}

// rounded prints a large number with three significant digits: 54,300.
func rounded(v float64) string {
	unit := math.Pow(10, max(0, math.Floor(math.Log10(max(v, 1)))-2))
	return thousands(math.Round(v/unit) * unit)
}
