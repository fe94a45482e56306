package main

import (
	"maps"
	"math"
	"slices"
)

// goal is what the project wants to reach. Goals are shown, never asserted: a number of a busy machine proves nothing.
type goal struct {
	what    string
	atLeast bool // limit is the least; otherwise the most
	limit   float64
	got     float64
	unit    string
}

func (g goal) met() bool { return g.atLeast && g.got >= g.limit || !g.atLeast && g.got <= g.limit }

// drainGoals are those of a backlog. For memory the worst round counts, otherwise the median.
func drainGoals(b *board, s shape) []goal {
	all := []goal{{what: "peak memory", limit: 64, got: sum(b.values(b.names[0], memory)).max, unit: " MB"}}
	for _, rival := range slices.Sorted(maps.Keys(s.goals)) {
		all = append(all, goal{what: "rows/s to " + rival, atLeast: true, limit: s.goals[rival], got: sum(b.ratios(rival, speed)).median, unit: "×"})
	}
	return all
}

// liveGoals are those of a relay that runs.
func liveGoals(b *board) []goal {
	return []goal{
		{what: "p50 to " + nameBoth, limit: 1.2, got: sum(b.ratios(nameBoth, median)).median, unit: "×"},
		{what: "p99 to " + nameBoth, limit: 2, got: sum(b.ratios(nameBoth, tail)).median, unit: "×"},
		{what: "start to first record", limit: 0.3, got: sum(b.values(nameRelay, first)).median, unit: " s"},
		{what: "recovery after kill -9", limit: 0.5, got: sum(b.values(nameRelay, recovery)).median, unit: " s"},
	}
}

// goalLines are the lines of a table. Goals about which this run says nothing are left out.
func goalLines(title string, goals []goal) [][]string {
	var lines [][]string
	for _, g := range goals {
		if math.IsNaN(g.got) {
			continue
		}
		bound, met := "≤ ", "yes"
		if g.atLeast {
			bound = "≥ "
		}
		if !g.met() {
			met = "**no**"
		}
		lines = append(lines, []string{title, g.what, bound + significant(g.limit) + g.unit, significant(g.got) + g.unit, met})
	}
	return lines
}
