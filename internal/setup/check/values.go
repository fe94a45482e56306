package check

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/dbstate"
	"github.com/outbox-relay/outbox-relay/router"
	"github.com/outbox-relay/outbox-relay/schema"
)

// lossDescriptions say what the relay does with a value that Debezium replaces.
var lossDescriptions = []struct {
	loss schema.Loss
	text string
}{
	{schema.NullAsDefault, "a NULL is sent as null, not as the column's default"},
	{schema.SpecialAsNull, "NaN or an infinity makes the event undeliverable, and is not replaced"},
	{schema.SubarrayAsNull, "an array with several dimensions is sent whole, or is undeliverable with Avro"},
	{schema.NullHidesOthers, "an array with a null element is sent whole, or is undeliverable with Avro"},
}

// replacedValues names the columns whose records can differ from those that consumers have received so far.
// These findings are not warnings, because nothing is wrong with the table or the options.
func (n *notes) replacedValues(ctx context.Context, conn *pgx.Conn, tables []dbstate.RankedTable) error {
	routes, err := router.New(n.RouterOptions)
	if err != nil {
		return err
	}
	relations, err := describeRelations(ctx, conn, tables)
	if err != nil {
		return err
	}
	named := map[string]bool{} // the tables of tenants have equal columns
	for _, rel := range relations {
		plan, err := routes.Bind(rel)
		if err != nil { // another finding reports it
			continue
		}
		for _, codec := range plan.LossyColumns() {
			effects := describeLosses(codec.Losses())
			if key := codec.Column.Name + effects; !named[key] {
				named[key] = true
				n.ok("values", "records can differ from those of Debezium and earlier relays in column %s of %s: %s; "+
					"see docs/compatibility.md#values-that-debezium-replaces", codec.Column.Name, rel, effects)
			}
		}
	}
	return nil
}

// describeRelations reads the columns of all tables with one query.
func describeRelations(ctx context.Context, conn *pgx.Conn, tables []dbstate.RankedTable) ([]*schema.Relation, error) {
	relations := make([]*schema.Relation, len(tables))
	byOID := make(map[uint32]*schema.Relation, len(tables))
	oids := make([]uint32, len(tables))
	for i, t := range tables {
		relations[i] = &schema.Relation{OID: t.OID, Namespace: t.Name.Schema, Name: t.Name.Table}
		byOID[t.OID], oids[i] = relations[i], t.OID
	}
	err := dbstate.ReadColumns(ctx, conn, oids, func(a dbstate.Attribute) {
		byOID[a.Table].Columns = append(byOID[a.Table].Columns, a.Column)
	})
	if err != nil {
		return nil, err
	}
	types := dbstate.NewTypes(dbstate.On(conn))
	for _, rel := range relations {
		if err := types.Describe(ctx, rel); err != nil {
			return nil, err
		}
	}
	return relations, nil
}

func describeLosses(losses schema.Loss) string {
	var texts []string
	for _, description := range lossDescriptions {
		if losses&description.loss != 0 {
			texts = append(texts, description.text)
		}
	}
	return strings.Join(texts, "; ")
}

// messagePayloads says how the payloads of logical messages are sent.
func (n *notes) messagePayloads() {
	switch {
	case !n.Replication.Messages.Enabled():
	case n.RouterOptions.ExpandMessages:
		n.ok("values", "the payload of a logical message is expanded as Debezium does it, because the configuration is a connector's, "+
			"or sets table.expand.json.payload, message.fields.null.include or extended.headers.enabled")
	default:
		n.ok("values", "the payload of a logical message is sent as its JSON text; to expand it as Debezium and earlier relays do, set %s",
			repair.Setting("message.fields.null.include", "false"))
	}
}
