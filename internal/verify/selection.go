package verify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outbox-relay/outbox-relay/replication"
)

// selection is the Source for some rows of a Database.
type selection struct {
	*Database
	conditions map[string]string // by table name
}

// Where implements Tables.
func (d *Database) Where(conditions map[string]string) Source {
	return selection{Database: d, conditions: conditions}
}

// selected returns the rows that meet the audit's own condition.
func (d *Database) selected() Source {
	conditions := map[string]string{}
	for _, t := range d.tables {
		conditions[t.Name] = d.cfg.Replication.Selection.Where
	}
	return d.Where(conditions)
}

// Scan implements Source.
func (d *Database) Scan(ctx context.Context, visit func(*Row) error) error {
	return d.selected().Scan(ctx, visit)
}

// Estimate implements Source.
func (d *Database) Estimate(ctx context.Context) (int, error) { return d.selected().Estimate(ctx) }

func (s selection) Scan(ctx context.Context, visit func(*Row) error) error {
	for _, t := range s.tables {
		t.scanned = noPositions
		if _, included := s.conditions[t.Name]; included {
			t.scanned = allPositions
		}
	}
	return s.eachTable(func(t *sourceTable, rows replication.Selection) error {
		ranks := noPositions
		err := s.scanTable(ctx, t, rows, func(row *Row) error { // unsorted, because the ranks give the order
			ranks = positionRange{first: min(ranks.first, row.Rank), last: max(ranks.last, row.Rank)}
			return visit(row)
		})
		if t.OrderBy == "" && t.PositionColumn != "" { // the ranks are the positions
			t.scanned = ranks
		}
		return err
	})
}

// Estimate asks PostgreSQL's planner.
func (s selection) Estimate(ctx context.Context) (total int, err error) {
	err = s.eachTable(func(t *sourceTable, rows replication.Selection) error {
		var explained []struct {
			Plan struct {
				Rows float64 `json:"Plan Rows"`
			}
		}
		if err := s.snapshot.Conn().QueryRow(ctx, "EXPLAIN (FORMAT JSON) SELECT FROM "+t.from+rows.SQL(t.shard)).Scan(&explained); err != nil {
			return replication.Reading(t.rel, err)
		}
		for _, e := range explained {
			total += int(e.Plan.Rows)
		}
		return nil
	})
	return total, err
}

func (s selection) eachTable(do func(*sourceTable, replication.Selection) error) error {
	for _, t := range s.tables {
		condition, included := s.conditions[t.Name]
		if !included {
			continue
		}
		err := do(t, replication.Selection{Where: condition})
		if replication.ClassOf(err) == replication.Human && errors.As(err, new(*pgconn.PgError)) {
			return replication.Configuration.Problem("condition", "%w; check the condition and -snapshot.order.by", err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// WithIDs implements Tables.
func (d *Database) WithIDs(ctx context.Context, headers [][]byte) (Source, error) {
	var texts []string
	for _, header := range headers {
		texts = append(texts, string(header), strings.Trim(string(header), `"`))
		var unquoted string
		if json.Unmarshal(header, &unquoted) == nil { // the header converter may write JSON
			texts = append(texts, unquoted)
		}
	}
	slices.Sort(texts)
	texts = slices.Compact(texts)
	conditions := map[string]string{}
	for _, t := range d.tables {
		if err := d.checkIDsSearchable(ctx, t); err != nil {
			return nil, err
		}
		column := t.router.IDColumn()
		var literals []string
		for _, text := range texts {
			if literal, valid := idLiterals[column.TypeOID](text); valid {
				literals = append(literals, literal)
			}
		}
		if len(literals) > 0 {
			conditions[t.Name] = replication.Quote(column.Name) + " IN (" + strings.Join(literals, ", ") + ")"
		}
	}
	return d.Where(conditions), nil
}

// checkIDsSearchable routes a few rows, because a placement or a transform can put anything into the id header. A search
// for such a header would find no row, and its dead letter would wrongly count as one whose row is gone.
func (d *Database) checkIDsSearchable(ctx context.Context, t *sourceTable) error {
	column := t.router.IDColumn()
	if idLiterals[column.TypeOID] == nil {
		return ErrIDsNotSearchable
	}
	// The scan omits the rows of other shards, so a sample of those would prove nothing.
	sample := fmt.Sprintf("%[1]s = ANY (ARRAY(SELECT %[1]s FROM %[2]s LIMIT 10))",
		replication.Quote(column.Name), t.from+replication.Selection{OrderBy: "1"}.SQL(t.shard))
	empty, routed, differs := true, false, false
	err := d.scanTable(ctx, t, replication.Selection{Where: sample}, func(row *Row) error {
		if empty = false; row.Record != nil {
			routed = true
			differs = differs || !bytes.Equal(bytes.Trim(row.Record.ID(), `"`), bytes.Trim(row.ID, `"`))
		}
		return nil
	})
	if err == nil && (differs || !empty && !routed) {
		return ErrIDsNotSearchable
	}
	return err
}

// idLiterals has a function for each type of id column, which returns a text as an SQL literal. The text is not valid if
// no value of the type is written like that, as for the id of another table.
var idLiterals = map[uint32]func(text string) (literal string, valid bool){
	pgtype.UUIDOID:    uuidLiteral,
	pgtype.TextOID:    textLiteral,
	pgtype.VarcharOID: textLiteral,
	pgtype.BPCharOID:  textLiteral,
	pgtype.Int4OID:    integerLiteral,
	pgtype.Int8OID:    integerLiteral,
}

var uuidText = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

func uuidLiteral(text string) (string, bool) {
	return replication.Literal(text), uuidText.MatchString(text)
}

func textLiteral(text string) (string, bool) {
	return replication.Literal(text), utf8.ValidString(text) && !strings.Contains(text, "\x00")
}

func integerLiteral(text string) (string, bool) {
	n, err := strconv.ParseInt(text, 10, 64)
	return strconv.FormatInt(n, 10), err == nil
}
