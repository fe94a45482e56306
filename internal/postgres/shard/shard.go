// Package shard defines the names and row filters of a sharded outbox.
//
// Sharding is deprecated. Each shard has its own replication slot and publication, whose row filter selects rows by a
// hash of the event key. Names and filters are stored in users' databases, so their format must not change.
package shard

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"
)

// Name returns the name of one shard's slot or publication.
func Name(base string, index, count int) string {
	return fmt.Sprintf("%s_%d_of_%d", base, index, count)
}

// SuffixPattern matches what Name appends, in Go and in PostgreSQL.
const SuffixPattern = `_[0-9]+_of_[0-9]+$`

var nameSuffix = regexp.MustCompile(SuffixPattern)

// Base removes the suffix that Name appends. It returns any other name unchanged.
func Base(name string) string {
	return nameSuffix.ReplaceAllString(name, "")
}

// Filter is the row filter of one shard's publication.
type Filter struct {
	Hash  string // hash function call on the key column, as pg_publication_tables shows it
	Index int
	Count int
}

// String returns the filter as SQL, exactly as pg_publication_tables shows it. A NULL key belongs to shard 0.
func (f Filter) String() string {
	return fmt.Sprintf("(((COALESCE(%s, 0) & 2147483647) %% %d) = %d)", f.Hash, f.Count, f.Index)
}

const (
	identifier = `(?:[a-z_][a-z0-9_$]*|"(?:[^"]|"")+")`
	hashCall   = `(?:hashint[248]|hashtext|hashbpchar|hash_numeric|uuid_hash)\((?:` + identifier + `|\(` + identifier + `\)::text)\)`
)

// filterPattern accepts only one immutable hash of one column. Filters with the same Hash and every Index therefore
// select each row exactly once.
var filterPattern = regexp.MustCompile(`^\(\(\(COALESCE\((` + hashCall + `), 0\) & 2147483647\) % (\d{1,9})\) = (\d{1,9})\)$`)

// ParseFilter parses pg_publication_tables.rowfilter. It reports false if that is not a shard's filter.
func ParseFilter(text string) (Filter, bool) {
	match := filterPattern.FindStringSubmatch(strings.ReplaceAll(text, "pg_catalog.", ""))
	if match == nil {
		return Filter{}, false
	}
	count, countErr := strconv.Atoi(match[2])
	index, indexErr := strconv.Atoi(match[3])
	return Filter{Hash: match[1], Index: index, Count: count}, countErr == nil && indexErr == nil && index < count
}

// SupportedKeyTypes lists the column types that KeyHash accepts.
const SupportedKeyTypes = "text, varchar, char(n), uuid, smallint, integer, bigint and numeric"

// hashFormats has one hash function for each key type, because a row filter may not cast through text.
var hashFormats = map[uint32]string{
	pgtype.Int2OID:    "hashint2(%s)",
	pgtype.Int4OID:    "hashint4(%s)",
	pgtype.Int8OID:    "hashint8(%s)",
	pgtype.TextOID:    "hashtext(%s)",
	pgtype.VarcharOID: "hashtext((%s)::text)",
	pgtype.BPCharOID:  "hashbpchar(%s)",
	pgtype.NumericOID: "hash_numeric(%s)",
	pgtype.UUIDOID:    "uuid_hash(%s)",
}

// KeyHash returns Filter.Hash for a column whose name was quoted by quote_ident. It reports false for an unsupported type.
func KeyHash(column string, typeOID uint32) (string, bool) {
	format, supported := hashFormats[typeOID]
	if !supported {
		return "", false
	}
	return fmt.Sprintf(format, column), true
}
