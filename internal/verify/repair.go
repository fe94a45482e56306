package verify

import (
	"context"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outbox-relay/outbox-relay/internal/base/shell"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
)

// maxKeyBytes bounds the key list, so that the command stays within a terminal's line length.
const maxKeyBytes = 2000

// Repair is a -resend command for one table. Resending only the affected events would leave their
// keys on an old event, so it also selects every later event of those keys, including events outside
// the audit's condition.
type Repair struct {
	Table      string `json:"table"`
	Condition  string `json:"condition"`
	OrderBy    string `json:"order_by"`
	ExactOrder bool   `json:"exact_order"`
	Rows       int    `json:"rows"`     // that the command would have sent at the time of the audit
	AllKeys    bool   `json:"all_keys"` // the condition is not restricted to the affected keys
	Command    string `json:"command"`
}

// repairPlan collects the affected rows of one table.
type repairPlan struct {
	table    *Table
	keys     map[string]bool
	keyBytes int
	nullKey  bool
	allKeys  bool // the keys cannot be listed
	rank     int64
	created  uint32
}

type repairPlans []*repairPlan

func (plans *repairPlans) add(row *Row) { plans.addWithin(row, maxKeyBytes) }

// addWithin selects all keys once their list exceeds a number of bytes.
func (plans *repairPlans) addWithin(row *Row, limit int) {
	i := len(*plans) - 1
	for i >= 0 && (*plans)[i].table != row.Table {
		i--
	}
	if i < 0 {
		i = len(*plans)
		*plans = append(*plans, &repairPlan{
			table:   row.Table,
			keys:    map[string]bool{},
			allKeys: row.Table.KeyColumn == "",
			rank:    row.Rank,
			created: row.Created,
		})
	}
	p := (*plans)[i]
	p.rank, p.created = min(p.rank, row.Rank), min(p.created, row.Created)
	switch {
	case row.Key == nil:
		p.nullKey = true
	case !p.allKeys && !p.keys[string(row.Key)]:
		key := string(row.Key)
		p.keys[key] = true
		p.keyBytes += len(key) + len(`'', `)
		p.allKeys = p.keyBytes > limit || strings.ContainsFunc(key, func(r rune) bool { return !strconv.IsPrint(r) })
	}
}

func (plans repairPlans) repairs(ctx context.Context, source Source, command []string) ([]Repair, error) {
	var repairs []Repair
	for _, p := range plans {
		r := Repair{Table: p.table.Name, Condition: p.condition(), OrderBy: p.table.orderBy(), ExactOrder: p.exactOrder()}
		rows, err := source.Count(ctx, p.table, p.boundedCondition())
		if err != nil {
			return nil, fmt.Errorf("count the rows of %s to resend: %w", r.Table, err)
		}
		r.Rows, r.AllKeys = rows, p.allKeys
		words := slices.Clone(command)
		if p.table.OneOfSeveral {
			words = append(words, "-table.include.list", regexp.QuoteMeta(r.Table))
		}
		r.Command = commandLine(words, "-resend", r.Condition, "-snapshot.order.by", r.OrderBy)
		repairs = append(repairs, r)
	}
	return repairs, nil
}

// commandLine returns a command with further arguments, quoted for a shell.
func commandLine(command []string, args ...string) string {
	words := slices.Concat(command, args)
	for i := range words {
		words[i] = shell.Quote(words[i])
	}
	return strings.Join(words, " ")
}

// exactOrder reports that the rows have a declared order, and that none is older than the position column.
func (p *repairPlan) exactOrder() bool {
	return p.table.Order == DeclaredOrder && (p.table.PositionColumn == "" || p.rank != 0)
}

func (p *repairPlan) condition() string {
	var terms []string
	if !p.allKeys {
		terms = append(terms, p.keyCondition())
	}
	switch t := p.table; {
	case t.OrderBy != "", t.PositionColumn != "" && p.rank == 0: // no lower bound is known
	case t.PositionColumn != "":
		terms = append(terms, fmt.Sprintf("%s >= %d", t.PositionColumn, p.rank))
	case p.created != 0:
		terms = append(terms, fmt.Sprintf("%s >= '%s'", t.TimeColumn, time.Unix(int64(p.created), 0).UTC().Format(time.RFC3339)))
	}
	if len(terms) == 0 {
		return "true"
	}
	return strings.Join(terms, " AND ")
}

// boundedCondition selects the same rows as condition. Without statistics, PostgreSQL expects a lower bound alone to
// select a third of the table, and may scan all of it. With both bounds, it uses the position's index.
func (p *repairPlan) boundedCondition() string {
	if p.table.PositionColumn == "" || p.table.OrderBy != "" || p.rank == 0 {
		return p.condition()
	}
	return fmt.Sprintf("%s AND %s <= %d", p.condition(), p.table.PositionColumn, int64(math.MaxInt64))
}

func (p *repairPlan) keyCondition() string {
	var literals []string
	for _, key := range slices.Sorted(maps.Keys(p.keys)) {
		literals = append(literals, pgsession.Literal(key))
	}
	listed := p.table.KeyColumn + " IN (" + strings.Join(literals, ", ") + ")"
	null := p.table.KeyColumn + " IS NULL"
	switch {
	case !p.nullKey:
		return listed
	case len(literals) == 0:
		return null
	}
	return "(" + listed + " OR " + null + ")"
}
