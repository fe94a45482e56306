package schema

import (
	"bytes"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
)

// errTooFar says that a moment has no number. Debezium would send null, the last
// number there is, or one of the wrong sign.
var errTooFar = errors.New("the timestamp is too far from 1970 for 64 bits")

const day = 24 * time.Hour

// infinity is what Debezium makes of one: the last number there is, but for days and
// milliseconds.
func infinity(unit time.Duration, sign int) int64 {
	switch {
	case unit == day && sign > 0:
		return 2146033979
	case unit == day:
		return -2147472691
	case unit == time.Millisecond && sign > 0:
		return 9223372036825200000
	case unit == time.Millisecond:
		return -9223372036832400000
	case sign > 0:
		return math.MaxInt64
	}
	return math.MinInt64
}

// temporalKind is a date or time type under time.precision.mode.
func (o TypeOptions) temporalKind(oid uint32, typmod int32) (kind, error) {
	width := int(typmod) // digits of a second's fraction
	if width < 0 || width > 6 {
		width = 6
	}
	switch oid { // the same in every mode
	case pgtype.TimestamptzOID:
		layout := layoutDate + "T15:04:05"
		if width > 0 {
			layout += "." + strings.Repeat("0", width)
		}
		return kind{schema: named(TypeString, nameZonedTimestamp), decode: decodeZoned(layout + "Z")}, nil
	case pgtype.TimetzOID:
		return kind{schema: named(TypeString, nameZonedTime), decode: decodeZoned(layoutClock + "Z")}, nil
	}
	switch o.TimePrecision {
	case "", "adaptive":
	case "adaptive_time_microseconds":
		if oid == pgtype.TimeOID {
			width = 6
		}
	case "microseconds":
		width = 6
	case "nanoseconds":
		width = 9
	case "connect":
		return connectKinds[oid], nil
	case "isostring":
		return isoKinds[oid], nil
	default:
		return kind{}, noChoice("time.precision.mode", o.TimePrecision)
	}
	switch {
	case oid == pgtype.DateOID:
		return momentKind(TypeInt32, nameDate, day), nil
	case width <= 3:
		return milliKinds[oid], nil
	case width <= 6:
		return microKinds[oid], nil
	}
	return nanoKinds[oid], nil
}

// What dates and times are, by their types.
var (
	milliKinds = map[uint32]kind{
		pgtype.TimeOID:      momentKind(TypeInt32, nameTime, time.Millisecond),
		pgtype.TimestampOID: momentKind(TypeInt64, NameTimestamp, time.Millisecond),
	}
	microKinds = map[uint32]kind{
		pgtype.TimeOID:      momentKind(TypeInt64, nameMicroTime, time.Microsecond),
		pgtype.TimestampOID: momentKind(TypeInt64, NameMicroTimestamp, time.Microsecond),
	}
	nanoKinds = map[uint32]kind{
		pgtype.TimeOID:      momentKind(TypeInt64, nameNanoTime, time.Nanosecond),
		pgtype.TimestampOID: momentKind(TypeInt64, NameNanoTimestamp, time.Nanosecond),
	}
	connectKinds = map[uint32]kind{ // whose values are java.util.Date
		pgtype.DateOID:      momentKind(TypeInt32, nameConnectDate, day),
		pgtype.TimeOID:      momentKind(TypeInt32, nameConnectTime, time.Millisecond),
		pgtype.TimestampOID: momentKind(TypeInt64, nameConnectStamp, time.Millisecond),
	}
	isoKinds = map[uint32]kind{
		pgtype.DateOID:      {schema: named(TypeString, "io.debezium.time.IsoDate"), decode: decodeISO(layoutDate+"Z", day)},
		pgtype.TimeOID:      {schema: named(TypeString, "io.debezium.time.IsoTime"), decode: decodeISO(layoutClock+"Z", time.Millisecond)},
		pgtype.TimestampOID: {schema: named(TypeString, "io.debezium.time.IsoTimestamp"), decode: decodeISO(layoutDate+"T"+layoutClock+"Z", time.Millisecond)},
	}
)

// momentKind counts the units since 1970, or since midnight, in UTC.
func momentKind(t Type, name string, unit time.Duration) kind {
	return kind{schema: named(t, name), decode: func(text, buf []byte) (Value, []byte, error) {
		m, ok := parseMoment(text)
		if !ok {
			return Value{}, buf, errSyntax
		}
		n, ok := m.in(unit)
		if !ok {
			return Value{}, buf, errTooFar
		}
		return Value{Type: t, Int: n}, buf, nil
	}}
}

// decodeZoned writes the moment, or the time alone, in UTC.
func decodeZoned(layout string) decodeFunc {
	return func(text, buf []byte) (Value, []byte, error) {
		m, ok := parseMoment(text)
		switch {
		case !ok:
			return Value{}, buf, errSyntax
		case m.infinite != 0:
			return Value{Type: TypeString, Bytes: text}, buf, nil
		case m.offset == 0 && m.micros == day.Microseconds(): // it stays what it is
			return Value{Type: TypeString, Bytes: []byte("24:00:00Z")}, buf, nil
		}
		return isoValue(buf, m.utc(), layout)
	}
}

// decodeISO writes what has no zone as if it were in UTC, and infinity as the moment
// that its number of units is.
func decodeISO(layout string, unit time.Duration) decodeFunc {
	return func(text, buf []byte) (Value, []byte, error) {
		m, ok := parseMoment(text)
		switch {
		case !ok:
			return Value{}, buf, errSyntax
		case m.infinite != 0 && unit == day:
			m.days = infinity(day, m.infinite)
		case m.infinite != 0:
			return isoValue(buf, time.UnixMilli(infinity(unit, m.infinite)).UTC(), layout)
		}
		return isoValue(buf, m.utc(), layout)
	}
}

func isoValue(buf []byte, t time.Time, layout string) (Value, []byte, error) {
	start := len(buf)
	buf = appendISO(buf, t, layout)
	return Value{Type: TypeString, Bytes: buf[start:]}, buf, nil
}

// intervalKind is interval under interval.handling.mode.
func (o TypeOptions) intervalKind() (kind, error) {
	switch o.IntervalHandling {
	case "", "numeric":
		return kind{schema: named(TypeInt64, "io.debezium.time.MicroDuration"), decode: decodeIntervalMicros}, nil
	case "string":
		return kind{schema: named(TypeString, "io.debezium.time.Interval"), decode: decodeIntervalISO}, nil
	}
	return kind{}, noChoice("interval.handling.mode", o.IntervalHandling)
}

// span is an interval in the parts that PostgreSQL prints. Each has its own sign.
type span struct {
	years, months, days, hours, minutes int64
	micros                              int64 // of the minute
}

// parseInterval reads IntervalStyle=postgres: 1 year 2 mons -3 days +04:05:06.789
func parseInterval(text []byte) (span, bool) {
	var s span
	for len(text) > 0 {
		var word []byte
		word, text, _ = bytes.Cut(text, []byte(" "))
		if bytes.IndexByte(word, ':') >= 0 {
			return s, len(text) == 0 && s.clock(word)
		}
		n, ok := parseInt(bytes.TrimPrefix(word, []byte("+")))
		var unit []byte
		unit, text, _ = bytes.Cut(text, []byte(" "))
		switch {
		case !ok:
			return s, false
		case bytes.HasPrefix(unit, []byte("year")):
			s.years = n
		case bytes.HasPrefix(unit, []byte("mon")):
			s.months = n
		case bytes.HasPrefix(unit, []byte("day")):
			s.days = n
		default:
			return s, false
		}
	}
	return s, true
}

// clock reads [-+]hh:mm:ss[.ffffff]; the hours may be many.
func (s *span) clock(word []byte) bool {
	sign := int64(1)
	if word[0] == '-' {
		sign = -1
	}
	hours, rest, _ := bytes.Cut(bytes.TrimLeft(word, "+-"), []byte(":"))
	n, ok := parseInt(hours) // up to 2,562,047,788
	s.hours = sign * n
	in := scanner{rest, ok}
	s.minutes = sign * in.number(2)
	in.want(':')
	s.micros = sign * (in.number(2)*1_000_000 + in.fraction())
	return in.done()
}

// decodeIntervalMicros counts a month as a twelfth of 365.25 days, in the
// floating-point steps that Debezium takes.
func decodeIntervalMicros(text, buf []byte) (Value, []byte, error) {
	s, ok := parseInterval(text)
	if !ok {
		return Value{}, buf, errSyntax
	}
	const daysPerMonth = 365.25 / 12.0
	days := float64(s.years*12+s.months)*daysPerMonth + float64(s.days)
	seconds := float64(s.micros/1_000_000) + float64(s.micros%1_000_000)/1e6
	total := (((days*24+float64(s.hours))*60)+float64(s.minutes))*60 + seconds
	return Value{Type: TypeInt64, Int: javaLong(total * 1e6)}, buf, nil
}

// javaLong is Java's cast to long, which stops at the largest and the smallest.
func javaLong(f float64) int64 {
	switch {
	case f >= math.MaxInt64:
		return math.MaxInt64
	case f <= math.MinInt64:
		return math.MinInt64
	}
	return int64(f)
}

// decodeIntervalISO writes every part, also those that are zero.
func decodeIntervalISO(text, buf []byte) (Value, []byte, error) {
	s, ok := parseInterval(text)
	if !ok {
		return Value{}, buf, errSyntax
	}
	start := len(buf)
	for _, part := range []struct {
		before string
		n      int64
		after  byte
	}{{"P", s.years, 'Y'}, {"", s.months, 'M'}, {"", s.days, 'D'}, {"T", s.hours, 'H'}, {"", s.minutes, 'M'}} {
		buf = append(strconv.AppendInt(append(buf, part.before...), part.n, 10), part.after)
	}
	micros := s.micros
	if micros < 0 {
		buf = append(buf, '-')
		micros = -micros
	}
	buf = strconv.AppendInt(buf, micros/1_000_000, 10)
	buf = append(time.UnixMicro(micros%1_000_000).UTC().AppendFormat(buf, ".999999"), 'S')
	return Value{Type: TypeString, Bytes: buf[start:]}, buf, nil
}
