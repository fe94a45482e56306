package main

import (
	"fmt"
	"math"
	"strings"
)

// goal is a target of the project. Goals are printed to the terminal, and neither published nor asserted: a figure from a
// busy machine proves nothing.
type goal struct {
	what    string
	atLeast bool // limit is a minimum; otherwise a maximum
	limit   float64
	ratio   bool
	got     func(*board) spread
}

// relative is the ratio of two contenders' values.
func relative(name, to string, m metric, limit float64) goal {
	return goal{
		what:  fmt.Sprintf("%s: %s ÷ %s", formats[m].heading, name, to),
		limit: limit,
		ratio: true,
		got:   func(b *board) spread { return sum(ratios(b.values(name, m), b.values(to, m))) },
	}
}

// faster wants a contender's throughput to be at least a multiple of another's.
func faster(name, than string, limit float64) goal {
	g := relative(name, than, speed, limit)
	g.atLeast = true
	return g
}

// exceeds limits by how much a contender's value is higher than another's in the same round.
func exceeds(name, other string, m metric, limit float64) goal {
	return goal{what: fmt.Sprintf("%s: %s − %s", formats[m].heading, name, other), limit: limit, got: func(b *board) spread {
		differences := b.values(name, m)
		for round, value := range b.values(other, m) {
			differences[round] -= value
		}
		return sum(differences)
	}}
}

func atMost(name string, m metric, limit float64) goal {
	return goal{what: formats[m].heading + ": " + name, limit: limit, got: func(b *board) spread {
		if formats[m].peak {
			return only(b.figure(name, m))
		}
		return sum(b.values(name, m))
	}}
}

var (
	// memoryGoal covers the relay with all of its options.
	memoryGoal = goal{what: formats[memory].heading, limit: 64, got: func(b *board) spread {
		var peaks []float64
		for _, name := range b.Names {
			if strings.HasPrefix(name, nameRelay) {
				peaks = append(peaks, b.figure(name, memory))
			}
		}
		return only(sum(peaks).max)
	}}
	gapGoal = goal{what: "CPU for ten times the gaps", limit: 15, ratio: true, got: func(b *board) spread {
		return sum(ratios(b.values(b.Names[1], totalCPU), b.values(b.Names[0], totalCPU)))
	}}
	verifyGoal = goal{what: "Rows/s: verified ÷ sent", atLeast: true, limit: 1, ratio: true, got: func(b *board) spread {
		return sum(ratios(b.values(nameRelay, verifySpeed), b.values(nameRelay, speed)))
	}}
	sameLatencyGoal   = relative(nameRelay, nameBaseline, median, 1)
	lingerLatencyGoal = atMost(nameLinger, tail, 125)

	liveGoals = []goal{
		relative(nameRelay, nameBoth, median, 1.2),
		relative(nameRelay, nameBoth, tail, 2),
		atMost(nameRelay, first, 0.3),
		atMost(nameRelay, recovery, 0.5),
	}
)

func (g goal) met(value float64) bool {
	if g.atLeast {
		return value >= g.limit
	}
	return value <= g.limit
}

// verdict judges the median. A ratio whose range includes the limit is inconclusive.
func (g goal) verdict(s spread) string {
	switch {
	case g.met(s.median):
		return "yes"
	case g.ratio && (g.met(s.min) || g.met(s.max)):
		return "within spread"
	}
	return "NO"
}

// goalLines are the lines of a table. Goals that this run did not measure are left out.
func goalLines(b *board) [][]string {
	var lines [][]string
	for _, g := range b.goals {
		got := g.got(b)
		if math.IsNaN(got.median) {
			continue
		}
		bound, print := "≤ ", significant
		if g.atLeast {
			bound = "≥ "
		}
		if g.ratio {
			print = times
		}
		lines = append(lines, []string{b.Title, g.what, bound + print(g.limit), cell(print, got), g.verdict(got)})
	}
	return lines
}

func goalTable(boards []*board) string {
	var lines [][]string
	for _, b := range boards {
		lines = append(lines, goalLines(b)...)
	}
	return table([]string{"Workload", "Goal", "Limit", "Measured", "Met"}, lines)
}
