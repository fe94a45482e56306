package dbstate_test

import (
	"context"
	"errors"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/pruner/install"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestSelectorOmitsOwnTablesByNameAndColumns(t *testing.T) {
	t.Parallel()
	conn := pgtest.NewDB(t).Connect(t)
	name, other := dbstate.Name{Schema: "public", Table: "Own"}, dbstate.Name{Schema: "public", Table: "other"}
	const outbox = `CREATE TABLE "Own" (id uuid, payload jsonb, name text, state jsonb, updated_at timestamptz)`
	state := install.CreateStateSQL(name)
	for title, tt := range map[string]struct {
		sql      string
		own      dbstate.OwnTables
		selected bool
	}{
		"progress table":                {progress.CreateSQL(name), dbstate.OwnTables{Progress: name}, false},
		"pruner's table":                {state, dbstate.OwnTables{PrunerState: name}, false},
		"pruner's table, with position": {state + `; ALTER TABLE "Own" ADD position bigserial`, dbstate.OwnTables{PrunerState: name}, false},
		"not created yet":               {"", dbstate.OwnTables{PrunerState: name}, false},
		"only the columns":              {state, dbstate.OwnTables{Progress: other, PrunerState: other}, true},
		"only the progress name":        {outbox, dbstate.OwnTables{Progress: name}, true},
		"only the pruner's name":        {outbox, dbstate.OwnTables{PrunerState: name}, true},
	} {
		exec(t, conn, `DROP TABLE IF EXISTS "Own"; `+tt.sql)
		var everything dbstate.Filter
		everything.Own = tt.own
		selects, err := everything.Selector(t.Context(), dbstate.On(conn))
		if err != nil {
			t.Fatalf("%s: %v", title, err)
		}
		if got := selects(name); got != tt.selected {
			t.Errorf("%s: selected is %t, want %t", title, got, tt.selected)
		}
	}
}

func TestSelectorReturnsAFailedQuery(t *testing.T) {
	t.Parallel()
	var everything dbstate.Filter
	everything.Own.PrunerState = install.DefaultState
	failure := errors.New("canceled")
	failing := func(context.Context, []any, func() error, string, ...any) error { return failure }
	if _, err := everything.Selector(t.Context(), failing); !errors.Is(err, failure) {
		t.Errorf("got %v, want %v", err, failure)
	}
}
