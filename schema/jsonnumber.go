package schema

import (
	"bytes"
	"math"
	"strconv"
)

// A decimal number of up to exactDigits digits survives a double, unless it is smaller than smallestNormal.
const (
	exactDigits    = 15
	smallestNormal = 0x1p-1022
)

// floatValue reads a JSON number that has a fraction or an exponent. It keeps the text if the double would be printed as
// another number.
func floatValue(text []byte) Value {
	f, _ := strconv.ParseFloat(string(text), 64) // infinite if it is too large
	v := Value{Type: TypeFloat64, Float: f}
	if !survivesDouble(text, math.Abs(f)) {
		v.Bytes = text
	}
	return v
}

// survivesDouble compares only digits: the nearest double cannot have the same digits at another power of ten.
func survivesDouble(text []byte, magnitude float64) bool {
	if math.IsInf(magnitude, 0) {
		return false
	}
	if len(text) <= exactDigits && magnitude >= smallestNormal {
		return true
	}
	var textRoom, doubleRoom [32]byte
	written := significantDigits(textRoom[:0], text)
	if magnitude == 0 {
		return len(written) == 0
	}
	printed, _ := shortestDigits(doubleRoom[:0], magnitude, 64)
	return bytes.Equal(written, printed)
}

// significantDigits returns the digits of a JSON number without leading and trailing zeros.
func significantDigits(room, number []byte) []byte {
	for _, c := range number {
		if c == 'e' || c == 'E' {
			break
		}
		if c != '-' && c != '.' {
			room = append(room, c)
		}
	}
	return bytes.Trim(room, "0")
}
