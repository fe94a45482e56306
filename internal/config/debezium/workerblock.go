package debezium

import (
	"regexp"
	"strings"
)

// Converters decide the bytes of a key, and so its partition. A setting of theirs is therefore imported or reported, wherever it is.
var (
	converterProperty = regexp.MustCompile(`^(key|value|header)\.converter(\.|$)`)
	converterVariable = regexp.MustCompile(`(^|_)(KEY|VALUE|HEADER)_CONVERTER(_|$)`)
	converterLine     = regexp.MustCompile(`(?m)^\s*(key|value|header)\.converter[\w.]*\s*[=:]`)
)

// scope says whether an import reads a worker's properties that stand inside or among variables. See Import.
type scope int

const (
	withoutFallback scope = iota
	withFallback
)

// isWorkerBlock recognizes KAFKA_CONNECT_CONFIGURATION, in which Strimzi's image takes all of a worker's properties.
func isWorkerBlock(variable string) bool { return strings.HasSuffix(variable, "CONNECT_CONFIGURATION") }

func (f *finder) expands(variable string) bool {
	return f.scope == withFallback && isWorkerBlock(variable)
}

// expandWorkerBlock replaces that variable with its properties, which get the variable's line.
func (f *finder) expandWorkerBlock(settings []setting) (expanded []setting) {
	for _, s := range settings {
		var properties []setting
		if f.expands(s.key) && syntaxOf([]byte(s.value)) == propertiesSyntax {
			properties, _ = parseProperties(latin1([]byte(s.value))) // Invalid text stays a variable, which noteUnread reports.
		}
		if len(properties) == 0 {
			expanded = append(expanded, s)
		}
		for _, property := range properties {
			property.src = f.source(s.src.Line, property.key)
			expanded = append(expanded, property)
		}
	}
	return expanded
}

// warnUnusedFallback names the settings of converters and of the producer that only the fallback has, unless they are overridden.
func (im *importer) warnUnusedFallback(worker *layer) {
	for s := range worker.each {
		if used, ok := im.worker.get(s.key); ok && used.value == s.value {
			continue
		}
		side, _, _ := strings.Cut(s.key, ".")
		option, ofProducer := strings.CutPrefix(s.key, "producer.")
		ofConverter := converterProperty.MatchString(s.key)
		applies := (ofConverter && !im.connector.has(side+".converter")) || (ofProducer && !im.producer.has(option))
		if applies && !im.given(option) {
			im.warnUnread(s.src, "the relay reads properties among variables only if the configuration is incomplete without them")
		}
	}
}

// noteUnread remembers a setting that is left out, if its name is that of a converter's setting.
func (f *finder) noteUnread(s setting) {
	// The relay's own variables may be in the same file, and Connect's internal converters never see an event.
	unrelated := strings.HasPrefix(s.key, "OUTBOX_") || strings.Contains(s.key, "INTERNAL_")
	if converterProperty.MatchString(s.key) || isWorkerBlock(s.key) || (converterVariable.MatchString(s.key) && !unrelated) {
		f.unread = append(f.unread, s.src)
	}
}
