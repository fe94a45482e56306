package statuspage

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// logEvent is the format of the log in /status/events.
type logEvent struct {
	Lines []logLine `json:"lines"`
	Total int       `json:"total"`
}

type logLine struct {
	Time    string `json:"time"`
	Level   string `json:"level"`
	Message string `json:"message"`
	Error   string `json:"error,omitempty"`
	Fields  string `json:"fields,omitempty"` // all other fields, as sorted name=value pairs
}

func newLogEvent(lines []json.RawMessage, total int) logEvent {
	event := logEvent{Total: total}
	for _, line := range lines {
		event.Lines = append(event.Lines, parseLogLine(line))
	}
	return event
}

func parseLogLine(raw json.RawMessage) logLine {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(raw, &fields); err != nil {
		return logLine{Message: string(raw)}
	}
	take := func(name string) (text string) {
		if err := json.Unmarshal(fields[name], &text); err != nil {
			text = string(fields[name]) // absent, or not a string
		}
		delete(fields, name)
		return text
	}
	line := logLine{Time: take("time"), Level: take("level"), Message: take("message"), Error: take("error")}
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		pairs = append(pairs, name+"="+take(name))
	}
	line.Fields = strings.Join(pairs, " ")
	return line
}
