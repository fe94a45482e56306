package catalog

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
)

// No server has these features yet, so the catalog rows are written by hand.
func TestUnknownPublicationFeatures(t *testing.T) {
	t.Parallel()
	row := func(columns string) *catalogRow {
		if columns == "" {
			return nil
		}
		r := &catalogRow{}
		if err := json.Unmarshal([]byte("{"+columns+"}"), &r.columns); err != nil {
			t.Fatal(err)
		}
		return r
	}
	const inserts = `"pubinsert": true`
	table := &Table{Relation: Relation{Name: dbstate.Name{Schema: "public", Table: "outbox"}, OID: 1}}
	for _, tt := range []struct {
		version                           int
		publication, listed, schema, want string
	}{
		{180000, inserts + `, "puballtables": true`, ``, ``, ""},
		{190000, inserts + `, "puballtables": true`, ``, ``, "EXCEPT"},
		{190000, inserts, ``, `"pnnspid": "2"`, ""},
		{200000, inserts, ``, `"pnnspid": "2"`, "does not name the table"},
		{200000, inserts + `, "pubpaused": false`, `"prsample": null`, ``, ""},
		{200000, inserts + `, "pubpaused": true`, `"prrelid": "1"`, ``, "pubpaused"},
		{190000, inserts, `"prsample": 0.5`, ``, "prsample"},
		{190000, inserts, ``, `"pnqual": "x"`, "pnqual"},
	} {
		p := &Publication{
			serverVersion: tt.version,
			row:           row(tt.publication),
			tables:        map[uint32]*catalogRow{1: row(tt.listed)},
			schemas:       map[uint32]*catalogRow{2: row(tt.schema)},
			filters:       map[dbstate.Name]string{table.Name: ""},
		}
		coverage, err := p.Covers(table, &Layout{name: table.Name, schema: 2})
		if got := coverage.Unverifiable; err != nil || (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%+v: got %q, %v", tt, got, err)
		}
	}
}
