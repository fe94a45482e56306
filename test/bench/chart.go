package main

import "math"

// bar is one value in the chart, with the range it was found in. Measures are in pixels.
type bar struct {
	Title            string // of the group that it begins
	Name, Color      string
	Top              int
	Width, Low, High float64
	Value            float64
}

// colors are told apart also by people who do not see all of them (Okabe and Ito's palette). The others are gray.
var colors = map[string]string{
	nameRelay: "#0072b2", namePolling: "#0072b2", nameReceive: "#e69f00", nameDebezium: "#d55e00", nameTuned: "#cc79a7",
}

const (
	chartTop  = 64 // below the heading
	barStep   = 24
	groupStep = 34 // a group's title
)

// Bars show the rows per second of all backlogs. Lengths are relative to the largest of their group.
func (r report) Bars() []bar {
	var all []bar
	top := chartTop
	for _, b := range r.Boards {
		if b.Section != backlogs && b.Section != polled {
			continue
		}
		title, largest := b.Title, 0.0
		for _, name := range b.Names {
			if s := sum(b.values(name, speed)); s.max > largest { // not if it is NaN
				largest = s.max
			}
		}
		top += groupStep
		for _, name := range b.Names {
			s := sum(b.values(name, speed))
			if math.IsNaN(s.median) {
				continue
			}
			color := colors[name]
			if color == "" {
				color = "#999999"
			}
			scale := 440 / largest
			all = append(all, bar{Title: title, Name: name, Color: color, Top: top, Width: s.median * scale, Low: s.min * scale, High: s.max * scale, Value: s.median})
			top, title = top+barStep, ""
		}
	}
	return all
}

// Height is that of the chart.
func (r report) Height() int {
	bars := r.Bars()
	if len(bars) == 0 {
		return chartTop
	}
	return bars[len(bars)-1].Top + 2*barStep
}
