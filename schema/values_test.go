package schema_test

import (
	"strings"

	"github.com/outbox-relay/outbox-relay/schema"
)

// Options of the cases below.
var (
	asDouble     = schema.TypeOptions{DecimalHandling: "double", MoneyFractionDigits: 2}
	asString     = schema.TypeOptions{DecimalHandling: "string", MoneyFractionDigits: 2}
	threeDigits  = schema.TypeOptions{MoneyFractionDigits: 3}
	connectTimes = schema.TypeOptions{TimePrecision: "connect"}
	nanoTimes    = schema.TypeOptions{TimePrecision: "nanoseconds"}
	isoTimes     = schema.TypeOptions{TimePrecision: "isostring"}
	microTimes   = schema.TypeOptions{TimePrecision: "adaptive_time_microseconds"}
	withUnknown  = schema.TypeOptions{IncludeUnknown: true}
	unknownHex   = schema.TypeOptions{IncludeUnknown: true, BinaryHandling: "hex"}
	defaults     = schema.DefaultTypeOptions()
)

var int4 = column(23, -1)

func elem(info schema.TypeInfo) schema.Column {
	inner := user(info)
	return user(schema.TypeInfo{Name: "_" + info.Name, Kind: 'b', Elem: &inner})
}

func domain(base schema.Column) schema.Column {
	return user(schema.TypeInfo{Name: "d", Kind: 'd', Base: &base})
}

// valueCases are column texts and what they become in a header and in JSON.
var valueCases = []struct {
	name string
	col  schema.Column
	opt  schema.TypeOptions
	text string
	head string // SimpleHeaderConverter
	json string // JsonConverter without schemas
}{
	{"point", column(600, -1), defaults, "(1e+300,1e-05)", `{"x":1.0E300,"y":1.0E-5,"wkb":"AQEAAACcdQCIPOQ3fvFo44i1+OQ+","srid":null}`, `{"x":1.0E300,"y":1.0E-5,"wkb":"AQEAAACcdQCIPOQ3fvFo44i1+OQ+","srid":null}`},
	{"point NaN", column(600, -1), defaults, "(NaN,Infinity)", `{"x":NaN,"y":Infinity,"wkb":"AQEAAAAAAAAAAAD4fwAAAAAAAPB/","srid":null}`, `{"x":"NaN","y":"Infinity","wkb":"AQEAAAAAAAAAAAD4fwAAAAAAAPB/","srid":null}`},
	{"line unknown", column(628, -1), withUnknown, "{1,2,3}", "ezEuMCwyLjAsMy4wfQ==", `"ezEuMCwyLjAsMy4wfQ=="`},
	{"path unknown", column(602, -1), withUnknown, "[(0,0),(1,1)]", "WygwLjAsMC4wKSwoMS4wLDEuMCld", `"WygwLjAsMC4wKSwoMS4wLDEuMCld"`},
	{"line unknown hex", column(628, -1), unknownHex, "{1,2,3}", "7b312e302c322e302c332e307d", `"7b312e302c322e302c332e307d"`},
	{"box array", column(1020, -1), unknownHex, "{(1,1),(0,0);(1,1),(0,0)}", `["28312e302c312e30292c28302e302c302e3029","28312e302c312e30292c28302e302c302e3029"]`, `["28312e302c312e30292c28302e302c302e3029","28312e302c312e30292c28302e302c302e3029"]`},
	{"bool", column(16, -1), defaults, "t", "true", "true"},
	{"int2", column(21, -1), defaults, "-32768", "-32768", "-32768"},
	{"int4", column(23, -1), defaults, "-2147483648", "-2147483648", "-2147483648"},
	{"int8", column(20, -1), defaults, "-9223372036854775808", "-9223372036854775808", "-9223372036854775808"},
	{"oid", column(26, -1), defaults, "4294967295", "4294967295", "4294967295"},
	{"float4", column(700, -1), defaults, "3.4028235e+38", "3.4028235E38", "3.4028235E38"},
	{"float4 smallest", column(700, -1), defaults, "1e-45", "1.4E-45", "1.4E-45"},
	{"float8 smallest", column(701, -1), defaults, "5e-324", "4.9E-324", "4.9E-324"},
	{"float8", column(701, -1), defaults, "1e+10", "1.0E10", "1.0E10"},
	{"float8 plain", column(701, -1), defaults, "0.001", "0.001", "0.001"},
	{"float8 1e23", column(701, -1), defaults, "1e+23", "1.0E23", "1.0E23"},
	{"float8 edge", column(701, -1), defaults, "9999999.999", "9999999.999", "9999999.999"},
	{"float8 beyond", column(701, -1), defaults, "10000000", "1.0E7", "1.0E7"},
	{"float8 -0", column(701, -1), defaults, "-0", "-0.0", "-0.0"},
	{"float8 NaN", column(701, -1), defaults, "NaN", "NaN", `"NaN"`},
	{"float8 -Infinity", column(701, -1), defaults, "-Infinity", "-Infinity", `"-Infinity"`},

	{"numeric", column(1700, -1), defaults, "100.50", `{"scale":1,"value":"A+0="}`, `{"scale":1,"value":"A+0="}`},
	{"numeric -0.000001", column(1700, -1), defaults, "-0.000001", `{"scale":6,"value":"/w=="}`, `{"scale":6,"value":"/w=="}`},
	{"numeric long", column(1700, -1), defaults, "123456789012345678901234567890.123456789", `{"scale":9,"value":"XODppWAV/sWq36MorjmBFQ=="}`, `{"scale":9,"value":"XODppWAV/sWq36MorjmBFQ=="}`},
	{"numeric 1000 keeps scale 0", column(1700, -1), defaults, "1000", `{"scale":0,"value":"A+g="}`, `{"scale":0,"value":"A+g="}`},
	{"numeric(10,2)", column(1700, numeric(10, 2)), defaults, "100.50", "100.50", `"J0I="`},
	{"numeric(10,2) -2", column(1700, numeric(10, 2)), defaults, "-2.00", "-2.00", `"/zg="`},
	{"numeric(38,0)", column(1700, numeric(38, 0)), defaults, "-12345678901234567890123456789012345678", "-12345678901234567890123456789012345678", `"9rZPCQ/9zOw7tm+vIccMsg=="`},
	{"numeric(3,5)", column(1700, numeric(3, 5)), defaults, "-0.00999", "-0.00999", `"/Bk="`},
	{"numeric(38,10) zero", column(1700, numeric(38, 10)), defaults, "0.0000000000", "0E-10", `"AA=="`},
	{"numeric(38,10) tiny", column(1700, numeric(38, 10)), defaults, "0.0000000001", "1E-10", `"AQ=="`},
	{"numeric double", column(1700, -1), asDouble, "123456789012345678901234567890.123456789", "1.2345678901234568E29", "1.2345678901234568E29"},
	{"numeric string", column(1700, -1), asString, "1.000", "1.000", `"1.000"`},
	{"numeric string NaN", column(1700, -1), asString, "NaN", "NAN", `"NAN"`},
	{"numeric string -Infinity", column(1700, -1), asString, "-Infinity", "NEGATIVE_INFINITY", `"NEGATIVE_INFINITY"`},

	{"numeric(5,-2) string", column(1700, numeric(5, -2)), asString, "12300", "12300." + strings.Repeat("0", 2046), `"12300.` + strings.Repeat("0", 2046) + `"`},
	{"numeric(5,-2) string NaN", column(1700, numeric(5, -2)), asString, "NaN", "NAN", `"NAN"`},

	{"money", column(790, -1), defaults, "$12.34", "12.34", `"BNI="`},
	{"money negative", column(790, -1), defaults, "-$0.01", "-0.01", `"/w=="`},
	{"money largest", column(790, -1), defaults, "$92,233,720,368,547,758.07", "92233720368547758.07", `"f/////////8="`},
	{"money 3 digits", column(790, -1), threeDigits, "$92,233,720,368,547,758.07", "92233720368547758.070", `"BP/////////2"`},
	{"money 1 digit", column(790, -1), schema.TypeOptions{MoneyFractionDigits: 1}, "-$1,234.55", "-1234.6", `"z8Y="`},
	{"money double", column(790, -1), asDouble, "$92,233,720,368,547,758.07", "9.223372036854776E16", "9.223372036854776E16"},

	{"uuid", column(2950, -1), defaults, "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", `"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"`},
	{"text", column(25, -1), defaults, "quote \" back \\ tab \t nl \n", "quote \" back \\ tab \t nl \n", `"quote \" back \\ tab \t nl \n"`},
	{"text beyond the BMP", column(25, -1), defaults, "😀 ü \u2028 \u007f é", "😀 ü \u2028 \u007f é", "\"\\uD83D\\uDE00 ü \u2028 \u007f é\""},
	{"text control characters", column(25, -1), defaults, "\x01\x1f\b\f\r</>&", "\x01\x1f\b\f\r</>&", `"\u0001\u001F\b\f\r</>&"`},
	{"text empty", column(25, -1), defaults, "", "", `""`},
	{"name", column(19, -1), defaults, "n", "n", `"n"`}, // Debezium sends null
	{"char padded", column(1042, 12), defaults, "ab      ", "ab      ", `"ab      "`},
	{"json verbatim", column(114, -1), defaults, "{\"b\" : 1,\n \"a\":[1.10, 1e5]}", "{\"b\" : 1,\n \"a\":[1.10, 1e5]}", `"{\"b\" : 1,\n \"a\":[1.10, 1e5]}"`},
	{"bytea", column(17, -1), defaults, `\x00ff10`, "AP8Q", `"AP8Q"`},
	{"bytea empty", column(17, -1), defaults, `\x`, "", `""`},
	{"bytea base64url", column(17, -1), schema.TypeOptions{BinaryHandling: "base64-url-safe"}, `\xfbff`, "-_8=", `"-_8="`},
	{"bytea hex", column(17, -1), schema.TypeOptions{BinaryHandling: "hex"}, `\x00FF`, "00ff", `"00ff"`},

	{"date", column(1082, -1), defaults, "2024-02-29", "19782", "19782"},
	{"date before 1970", column(1082, -1), defaults, "1969-12-31", "-1", "-1"},
	{"date year 1", column(1082, -1), defaults, "0001-01-01", "-719162", "-719162"},
	{"date BC", column(1082, -1), defaults, "4713-01-01 BC", "-2440550", "-2440550"},
	{"date infinity", column(1082, -1), defaults, "infinity", "2146033979", "2146033979"},
	{"date -infinity", column(1082, -1), defaults, "-infinity", "-2147472691", "-2147472691"},
	{"time", column(1083, -1), defaults, "11:51:02.123456", "42662123456", "42662123456"},
	{"time 24:00", column(1083, -1), defaults, "24:00:00", "86400000000", "86400000000"},
	{"time(3)", column(1083, 3), defaults, "00:00:00.001", "1", "1"},
	{"time(3) adaptive micros", column(1083, 3), microTimes, "00:00:00.001", "1000", "1000"},
	{"timetz", column(1266, -1), defaults, "11:51:02.12+02", "09:51:02.12Z", `"09:51:02.12Z"`},
	{"timetz wraps", column(1266, -1), defaults, "23:59:59.999999-15:59", "15:58:59.999999Z", `"15:58:59.999999Z"`},
	{"timetz seconds in the zone", column(1266, -1), defaults, "01:02:03+00:00:01", "01:02:02Z", `"01:02:02Z"`}, // Debezium fails
	{"timetz half hour", column(1266, -1), defaults, "23:00:00-05:30", "04:30:00Z", `"04:30:00Z"`},
	{"timestamp", column(1114, -1), defaults, "2019-03-24 20:52:59.123456", "1553460779123456", "1553460779123456"},
	{"timestamp -1 us", column(1114, -1), defaults, "1969-12-31 23:59:59.999999", "-1", "-1"},
	{"timestamp(3)", column(1114, 3), defaults, "1900-01-01 00:00:00.001", "-2208988799999", "-2208988799999"},
	{"timestamp(4)", column(1114, 4), defaults, "2019-03-24 20:52:59.1234", "1553460779123400", "1553460779123400"},
	{"timestamp year 1", column(1114, -1), defaults, "0001-01-01 00:00:00", "-62135596800000000", "-62135596800000000"},
	{"timestamp infinity", column(1114, -1), defaults, "infinity", "9223372036854775807", "9223372036854775807"},
	{"timestamp -infinity", column(1114, -1), defaults, "-infinity", "-9223372036854775808", "-9223372036854775808"},
	{"timestamp(0) infinity", column(1114, 0), defaults, "infinity", "9223372036825200000", "9223372036825200000"},
	{"timestamp(3) -infinity", column(1114, 3), defaults, "-infinity", "-9223372036832400000", "-9223372036832400000"},
	{"timestamp(4) infinity", column(1114, 4), defaults, "infinity", "9223372036854775807", "9223372036854775807"},
	{"timestamp largest", column(1114, -1), defaults, "294246-12-31 23:59:59.999999", "9223371244799999999", "9223371244799999999"},
	{"timestamp(3) largest", column(1114, 3), defaults, "294277-01-01 00:00:00", "9224318016000000", "9224318016000000"},
	{"timestamptz", column(1184, -1), defaults, "2019-03-24 20:52:59.5+02", "2019-03-24T18:52:59.500000Z", `"2019-03-24T18:52:59.500000Z"`},
	{"timestamptz(0)", column(1184, 0), defaults, "2019-03-24 20:52:59+02", "2019-03-24T18:52:59Z", `"2019-03-24T18:52:59Z"`},
	{"timestamptz(3)", column(1184, 3), defaults, "2019-03-24 20:52:59.12+02", "2019-03-24T18:52:59.120Z", `"2019-03-24T18:52:59.120Z"`},
	{"timestamptz year 21016", column(1184, -1), defaults, "21016-11-04 06:51:30+00", "+21016-11-04T06:51:30.000000Z", `"+21016-11-04T06:51:30.000000Z"`},
	{"timestamptz infinity", column(1184, -1), defaults, "infinity", "infinity", `"infinity"`},
	// Computed by hand: offsets with seconds, and years before Christ.
	{"timestamptz offset with seconds", column(1184, -1), defaults, "1800-01-01 00:00:00+01:02:03", "1799-12-31T22:57:57.000000Z", `"1799-12-31T22:57:57.000000Z"`},
	{"timestamptz BC", column(1184, -1), defaults, "0002-03-04 05:06:07+00 BC", "-0001-03-04T05:06:07.000000Z", `"-0001-03-04T05:06:07.000000Z"`},

	{"nanos time", column(1083, -1), nanoTimes, "11:51:02.123456", "42662123456000", "42662123456000"},
	{"nanos timestamp", column(1114, 3), nanoTimes, "1900-01-01 00:00:00.001", "-2208988799999000000", "-2208988799999000000"},
	{"nanos date", column(1082, -1), nanoTimes, "1700-01-01", "-98615", "-98615"},
	{"nanos timestamp largest", column(1114, -1), nanoTimes, "2262-04-11 23:47:16.854775", "9223372036854775000", "9223372036854775000"},
	{"nanos timestamp infinity", column(1114, -1), nanoTimes, "infinity", "9223372036854775807", "9223372036854775807"},
	{"nanos timestamp(3) -infinity", column(1114, 3), nanoTimes, "-infinity", "-9223372036854775808", "-9223372036854775808"},
	{"nanos date infinity", column(1082, -1), nanoTimes, "infinity", "2146033979", "2146033979"},
	{"iso date infinity", column(1082, -1), isoTimes, "infinity", "+5877611-06-21Z", `"+5877611-06-21Z"`},
	{"iso date -infinity", column(1082, -1), isoTimes, "-infinity", "-5877611-06-22Z", `"-5877611-06-22Z"`},
	{"iso date largest", column(1082, -1), isoTimes, "5874897-12-31", "+5874897-12-31Z", `"+5874897-12-31Z"`},
	{"iso timestamp infinity", column(1114, -1), isoTimes, "infinity", "+292278994-08-16T23:00:00Z", `"+292278994-08-16T23:00:00Z"`},
	{"iso timestamp(0) -infinity", column(1114, 0), isoTimes, "-infinity", "-292275055-05-16T23:00:00Z", `"-292275055-05-16T23:00:00Z"`},
	{"iso timestamp largest", column(1114, -1), isoTimes, "294276-12-31 23:59:59.999999", "+294276-12-31T23:59:59.999999Z", `"+294276-12-31T23:59:59.999999Z"`},
	{"iso timestamp BC", column(1114, -1), isoTimes, "4713-01-01 00:00:00 BC", "-4712-01-01T00:00:00Z", `"-4712-01-01T00:00:00Z"`},
	{"iso date", column(1082, -1), isoTimes, "2024-02-29", "2024-02-29Z", `"2024-02-29Z"`},
	{"iso time", column(1083, -1), isoTimes, "24:00:00", "00:00:00Z", `"00:00:00Z"`},
	{"iso timestamp", column(1114, 4), isoTimes, "2019-03-24 20:52:59.1234", "2019-03-24T20:52:59.1234Z", `"2019-03-24T20:52:59.1234Z"`},
	{"connect date", column(1082, -1), connectTimes, "2024-02-29", "2024-02-29", "19782"},
	{"connect date before 1970", column(1082, -1), connectTimes, "1969-12-31", "00:00:00.000Z", "-1"},
	{"connect time", column(1083, -1), connectTimes, "11:51:02.123456", "11:51:02.123Z", "42662123"},
	{"connect time 24:00", column(1083, -1), connectTimes, "24:00:00", "1970-01-02", "86400000"},
	{"connect timestamp", column(1114, -1), connectTimes, "2019-03-24 20:52:59.123456", "2019-03-24T20:52:59.123Z", "1553460779123"},
	{"connect timestamp -1 us", column(1114, -1), connectTimes, "1969-12-31 23:59:59.999999", "23:59:59.999Z", "-1"},
	{"connect date year 10000", column(1082, -1), connectTimes, "10000-01-01", "10000-01-01", "2932897"},
	{"connect date largest", column(1082, -1), connectTimes, "5874897-12-31", "5874897-12-31", "2145042905"},
	{"connect date infinity", column(1082, -1), connectTimes, "infinity", "5877611-06-21", "2146033979"},
	{"connect timestamp year 10000", column(1114, -1), connectTimes, "10000-01-01 00:00:00", "10000-01-01", "253402300800000"},
	{"connect timestamp year 294246", column(1114, -1), connectTimes, "294246-12-31 23:59:59.999999", "294246-12-31T23:59:59.999Z", "9223371244799999"},
	{"connect timestamp BC", column(1114, -1), connectTimes, "4713-01-01 00:00:00 BC", "00:00:00.000Z", "-210863520000000"},
	{"connect timestamp infinity", column(1114, -1), connectTimes, "infinity", "292278994-08-16T23:00:00.000Z", "9223372036825200000"},
	{"connect timestamp -infinity", column(1114, 3), connectTimes, "-infinity", "23:00:00.000Z", "-9223372036832400000"},
	{"connect timestamp whole day", column(1114, -1), connectTimes, "2024-01-01 00:00:00", "2024-01-01", "1704067200000"},

	{"interval", column(1186, -1), defaults, "1 year 2 mons 3 days 04:05:06.789", "37091106789000", "37091106789000"},
	{"interval negative", column(1186, -1), defaults, "-1 days -00:00:00.000001", "-86400000001", "-86400000001"},
	{"interval zero", column(1186, -1), defaults, "00:00:00", "0", "0"},
	{"interval beyond 64 bits", column(1186, -1), defaults, "178000000 years", "9223372036854775807", "9223372036854775807"},
	{"interval below 64 bits", column(1186, -1), defaults, "-178000000 years", "-9223372036854775808", "-9223372036854775808"},
	{"interval of years and months", column(1186, -1), defaults, "178956970 years 7 mons", "9223372036854775807", "9223372036854775807"},
	{"interval of many hours", column(1186, -1), defaults, "2147483647:00:00", "7730941129200000000", "7730941129200000000"},
	{"interval text of many hours", column(1186, -1), schema.TypeOptions{IntervalHandling: "string"}, "2000000000:00:00", "P0Y0M0DT2000000000H0M0S", `"P0Y0M0DT2000000000H0M0S"`},
	// Debezium cannot read that many hours and tries for ever.
	{"interval of more hours", column(1186, -1), schema.TypeOptions{IntervalHandling: "string"}, "-2562047788:00:54.775807", "P0Y0M0DT-2562047788H0M-54.775807S", `"P0Y0M0DT-2562047788H0M-54.775807S"`},
	{"interval text", column(1186, -1), schema.TypeOptions{IntervalHandling: "string"}, "-1 days -00:00:00.000001", "P0Y0M-1DT0H0M-0.000001S", `"P0Y0M-1DT0H0M-0.000001S"`},
	{"interval text mixed", column(1186, -1), schema.TypeOptions{IntervalHandling: "string"}, "-1 years +2 mons -3 days +04:05:06.789", "P-1Y2M-3DT4H5M6.789S", `"P-1Y2M-3DT4H5M6.789S"`},

	{"bit(1)", column(1560, 1), defaults, "1", "true", "true"},
	{"bit(8)", column(1560, 8), defaults, "10000001", "gQ==", `"gQ=="`},
	{"bit(8) zero", column(1560, 8), defaults, "00000000", "", `""`},
	{"bit(12)", column(1560, 12), defaults, "111100001010", "Cg8=", `"Cg8="`},
	{"varbit", column(1562, -1), defaults, "11111111111111111", "//8B", `"//8B"`},

	{"inet", column(869, -1), defaults, "192.168.0.1/24", "192.168.0.1/24", `"192.168.0.1/24"`},
	{"int4range", column(3904, -1), defaults, "[1,10)", "[1,10)", `"[1,10)"`},
	{"tsvector", column(3614, -1), defaults, "'quo''ted' 'x':3A", "'quo''ted' 'x':3A", `"'quo''ted' 'x':3A"`},
	{"multirange unknown hex", column(4451, -1), unknownHex, "{}", "7b7d", `"7b7d"`},
	{"pg_lsn unknown", column(3220, -1), withUnknown, "16/B374D848", "MTYvQjM3NEQ4NDg=", `"MTYvQjM3NEQ4NDg="`},

	{"enum", user(enum), defaults, `ü,"`, `ü,"`, `"ü,\""`},
	{"citext", user(schema.TypeInfo{Name: "citext", Kind: 'b'}), defaults, "CiTeXt", "CiTeXt", `"CiTeXt"`},
	{"no catalog", schema.Column{Name: "c", TypeOID: 99999, TypeMod: -1}, defaults, "x", "x", `"x"`},
	{"domain", domain(column(1114, 3)), defaults, "2019-03-24 20:52:59.123", "1553460779123", "1553460779123"},
	{"domain over enum", domain(user(enum)), defaults, "ok", "ok", `"ok"`}, // Debezium does not start
	{"domain over domain", domain(domain(column(25, -1))), defaults, "d", "d", `"d"`},
	{"hstore", user(schema.TypeInfo{Name: "hstore", Kind: 'b'}), defaults, `"a"=>"1", "b"=>NULL`, `{"a":"1","b":null}`, `"{\"a\":\"1\",\"b\":null}"`},
	{"hstore quoting", user(schema.TypeInfo{Name: "hstore", Kind: 'b'}), defaults, `"k\"q"=>"v,\\"`, `{"k\"q":"v,\\"}`, `"{\"k\\\"q\":\"v,\\\\\"}"`},
	{"hstore empty", user(schema.TypeInfo{Name: "hstore", Kind: 'b'}), defaults, "", "{}", `"{}"`},
	{"hstore map", user(schema.TypeInfo{Name: "hstore", Kind: 'b'}), schema.TypeOptions{HStoreHandling: "map"}, `"k\"q"=>"v,\\"`, `{"k\"q":"v,\\"}`, `{"k\"q":"v,\\"}`},

	{"text[]", array(1009), defaults, `{a,"b\"c\\d",NULL,"NULL","",😀}`, `["a","b\"c\\d",null,"NULL","","😀"]`, `["a","b\"c\\d",null,"NULL","","\uD83D\uDE00"]`},
	{"text[] empty", array(1009), defaults, "{}", "[]", "[]"},
	{"bpchar[]", array(1014), defaults, `{"a  ",bcd}`, `["a  ","bcd"]`, `["a  ","bcd"]`},
	{"int4[] bounds", array(1007), defaults, "[0:2]={1,NULL,3}", "[1,null,3]", "[1,null,3]"},
	{"int4[] two dimensions", array(1007), defaults, "{{1,2},{3,4}}", "[[1,2],[3,4]]", "[[1,2],[3,4]]"},
	{"numeric[] two dimensions", array(1231), asString, "{{1.5},{2}}", `[["1.5"],["2"]]`, `[["1.5"],["2"]]`},
	{"citext[] two dimensions", elem(schema.TypeInfo{Name: "citext", Kind: 'b'}), defaults, "{{a},{b}}", `[["a"],["b"]]`, `[["a"],["b"]]`},
	{"varchar[] two dimensions with bounds", array(1015), defaults, `[0:0][1:2]={{"}",NULL}}`, `[["}",null]]`, `[["}",null]]`},
	{"float8[]", array(1022), defaults, "{1.1,Infinity,1e-07}", "[1.1,Infinity,1.0E-7]", `[1.1,"Infinity",1.0E-7]`},
	{"bool[]", array(1000), defaults, "{t,f,NULL}", "[true,false,null]", "[true,false,null]"},
	{"numeric[]", array(1231), defaults, "{1.50,2,1000}", `[{"scale":1,"value":"Dw=="},{"scale":0,"value":"Ag=="},{"scale":0,"value":"A+g="}]`, `[{"scale":1,"value":"Dw=="},{"scale":0,"value":"Ag=="},{"scale":0,"value":"A+g="}]`},
	{"numeric(10,2)[]", column(1231, numeric(10, 2)), defaults, "{1.50,2.00}", "[1.50,2.00]", `["AJY=","AMg="]`},
	{"timestamptz[]", array(1185), defaults, `{"2024-02-29 01:02:03.456+02"}`, `["2024-02-28T23:02:03.456000Z"]`, `["2024-02-28T23:02:03.456000Z"]`},
	{"time[]", array(1183), defaults, "{11:51:02.123456}", "[42662123456]", "[42662123456]"},
	{"timetz[]", array(1270), defaults, "{11:51:02.12+02}", `["09:51:02.12Z"]`, `["09:51:02.12Z"]`},
	{"jsonb[]", array(3807), defaults, `{"{\"a\": [1, 2]}","null"}`, `["{\"a\": [1, 2]}","null"]`, `["{\"a\": [1, 2]}","null"]`},
	{"bytea[]", array(1001), defaults, `{"\\x00ff"}`, `["AP8="]`, `["AP8="]`},
	{"int4range[]", array(3905), defaults, `{"[1,3)"}`, `["[1,3)"]`, `["[1,3)"]`},
	{"hstore[]", elem(schema.TypeInfo{Name: "hstore", Kind: 'b'}), defaults, `{"\"a\"=>\"1\""}`, `["{\"a\":\"1\"}"]`, `["{\"a\":\"1\"}"]`},
	{"pg_lsn[] unknown", array(3221), withUnknown, "{16/B374D848}", `["MTYvQjM3NEQ4NDg="]`, `["MTYvQjM3NEQ4NDg="]`},
	{"int4multirange[] unknown", array(6150), withUnknown, `{"{[1,3)}"}`, `["e1sxLDMpfQ=="]`, `["e1sxLDMpfQ=="]`},
	{"domain[] unknown", elem(schema.TypeInfo{Name: "dint", Kind: 'd', Base: &int4}), withUnknown, "{5}", `["NQ=="]`, `["NQ=="]`},
	{"composite[] unknown", elem(schema.TypeInfo{Name: "pair", Kind: 'c'}), withUnknown, `{"(1,x)"}`, `["KDEseCk="]`, `["KDEseCk="]`},
	{"tsvector[]", array(3643), defaults, "{'fat':1}", `["'fat':1"]`, `["'fat':1"]`},
	{"tsvector[] with null", array(3643), defaults, "{'fat':1,NULL}", `["'fat':1",null]`, `["'fat':1",null]`},
	{"enum[]", elem(enum), defaults, `{ok,"very happy"}`, `["ok","very happy"]`, `["ok","very happy"]`},
	{"enum[] with null", elem(enum), defaults, `{ok,NULL}`, `["ok",null]`, `["ok",null]`},
}
