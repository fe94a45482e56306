package check

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outbox-relay/outbox-relay/internal/base/eventheaders"
	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
	"github.com/outbox-relay/outbox-relay/internal/postgres/pgsession"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

const headersOption = "table.field.event.headers"

// These bound the cost of sampling.
const (
	sampledTables = 5
	sampledRows   = 200
	sampledBytes  = 16 << 10 // a larger value is left out
)

// headerSample counts the shapes of a column's values. The values themselves are never printed.
type headerSample struct {
	column  string
	objects int // with at least one member
	flat    int // of them, with only string members
	invalid int // that the router would not expand
}

func (s *headerSample) add(value []byte) {
	scanner, members := eventheaders.NewScanner(value, nil), 0
	for scanner.Next() {
		members++
	}
	switch {
	case !scanner.Valid() || members > eventheaders.Max:
		s.invalid++
	case members > 0 && json.Unmarshal(value, new(map[string]string)) == nil:
		s.objects, s.flat = s.objects+1, s.flat+1
	case members > 0:
		s.objects++
	}
}

// sampleColumn reads the first rows of a table. The sample is empty if the table is locked or the role may not read it.
func sampleColumn(ctx context.Context, conn *pgx.Conn, rel *schema.Relation, column string, unchecked *skipped) (headerSample, error) {
	sample := headerSample{column: column}
	sql := fmt.Sprintf(`SELECT value FROM (SELECT %s::text AS value FROM %s LIMIT %d) first WHERE octet_length(value) <= %d`,
		pgsession.Quote(column), pgsession.Quote(rel.Namespace, rel.Name), sampledRows, sampledBytes)
	err := pgsession.Tx{ReadOnly: true, LockTimeout: time.Second}.Run(ctx, conn, func(ctx context.Context) error {
		var value []byte
		return pgsession.EachRow(ctx, conn, []any{&value}, func() error {
			sample.add(value)
			return nil
		}, sql)
	})
	if pgsession.IsLockTimeout(err) || errclass.Reason(err) == repair.ReasonPrivilege {
		unchecked.add(fmt.Sprintf("whether column %s of %s holds valid headers", column, rel), err)
		return headerSample{column: column}, nil
	}
	return sample, err
}

// findHeaders returns a column that no option uses and that seems to hold headers, or nil. A text column
// needs a name that says so. For a JSON column, it is also enough that its values are flat objects of strings.
func findHeaders(ctx context.Context, conn *pgx.Conn, rel *schema.Relation, o router.Options, unchecked *skipped) (found *headerSample, _ error) {
	used := []string{o.EventID, o.EventKey, o.EventType, o.EventPayload, o.EventSchemaVersion, o.RouteByField, o.TraceField}
	for placement := range strings.SplitSeq(o.AdditionalPlacement, ",") {
		column, _, _ := strings.Cut(placement, ":")
		used = append(used, strings.TrimSpace(column))
	}
	for _, c := range rel.Columns {
		isJSON := c.TypeOID == pgtype.JSONOID || c.TypeOID == pgtype.JSONBOID
		isText := c.TypeOID == pgtype.TextOID || c.TypeOID == pgtype.VarcharOID
		named := strings.Contains(normalize(c.Name), "header")
		metadata := strings.Contains(normalize(c.Name), "meta")
		if possible := isJSON || isText && (named || metadata); !possible || slices.Contains(used, c.Name) {
			continue
		}
		sample, err := sampleColumn(ctx, conn, rel, c.Name, unchecked)
		switch {
		case err != nil:
			return nil, err
		case named:
			return &sample, nil
		case found == nil && sample.invalid == 0 && (metadata || sample.flat > 0 && sample.flat == sample.objects):
			found = &sample
		}
	}
	return found, nil
}

// mapHeaders adds a column of headers to the proposal, unless its values would not be expanded.
func (m *columnMapping) mapHeaders(ctx context.Context, conn *pgx.Conn, rel *schema.Relation) {
	switch sample, err := findHeaders(ctx, conn, rel, m.router, new(skipped)); {
	case err != nil:
		m.remarks = append(m.remarks, "a column of headers could not be sampled: "+err.Error())
	case sample == nil:
	case sample.invalid > 0:
		m.remarks = append(m.remarks, "column "+sample.column+" is not sent, because -"+headersOption+" needs a JSON object in it")
	default:
		m.set(headersOption, &m.router.EventHeaders, sample.column)
	}
}

// headers reports headers that would not reach Kafka as such, for the first table that has any.
func (n *notes) headers(ctx context.Context, conn *pgx.Conn, tables []dbstate.RankedTable) error {
	var unchecked skipped
	defer n.notChecked("headers", &unchecked)
	var unused string // about a column without values so far
	for _, t := range tables[:min(len(tables), sampledTables)] {
		rel, err := dbstate.DescribeTable(ctx, conn, t.OID)
		if err != nil {
			return err
		}
		if n.Routable(rel) != nil { // the suggestion covers it
			continue
		}
		configured := n.RouterOptions.EventHeaders != ""
		sample, err := n.headersOf(ctx, conn, rel, &unchecked)
		switch {
		case err != nil:
			return err
		case sample == nil:
		case sample.invalid > 0:
			n.invalidHeaders(rel, sample, configured)
			return nil
		case configured:
		case sample.objects > 0:
			n.warn("headers", repair.Setting(headersOption, sample.column),
				"column %s of %s seems to hold headers, which are not sent", sample.column, rel)
			return nil
		case unused == "":
			unused = fmt.Sprintf("column %s of %s is not sent; if it is for headers, set %s",
				sample.column, rel, repair.Setting(headersOption, sample.column))
		}
	}
	if unused != "" {
		n.ok("headers", "%s", unused)
	}
	return nil
}

// headersOf samples the configured column, or else a likely one. It returns nil if there is none.
func (n *notes) headersOf(ctx context.Context, conn *pgx.Conn, rel *schema.Relation, unchecked *skipped) (*headerSample, error) {
	column := n.RouterOptions.EventHeaders
	if column == "" {
		return findHeaders(ctx, conn, rel, n.RouterOptions, unchecked)
	}
	if rel.Index(column) < 0 {
		return nil, nil
	}
	sample, err := sampleColumn(ctx, conn, rel, column, unchecked)
	return &sample, err
}

func (n *notes) invalidHeaders(rel *schema.Relation, sample *headerSample, configured bool) {
	problem := fmt.Sprintf("column %s of %s is not a JSON object of at most %d members in %d sampled rows",
		sample.column, rel, eventheaders.Max, sample.invalid)
	if configured {
		n.warn("headers", "", `%s, so such an event gets the whole text as header __outbox_relay.invalid_headers; write {"name": "value"}`, problem)
		return
	}
	n.warn("headers", "", `%s, and is not sent; write {"name": "value"} and set %s, `+
		"or send its text as one header with %s", problem, repair.Option(headersOption), repair.Option("table.fields.additional.placement"))
}
