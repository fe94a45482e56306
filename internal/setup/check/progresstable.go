package check

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/progress"
	"github.com/outbox-relay/outbox-relay/internal/setup/ddl"
	"github.com/outbox-relay/outbox-relay/internal/setup/report"
)

// joinLines joins the lines of a statement, because each line of a repair is a statement.
var joinLines = strings.NewReplacer("\n    ", " ", "\n", " ")

// progressTableAlone prints the statements for a relay that takes over a slot, and lacks only the progress table.
// An administrator can review them, which is not possible with the other changes of -setup.
func (n *notes) progressTableAlone(ctx context.Context, conn *pgx.Conn) error {
	due := n.dueSetup()
	if due == nil || due.Setup.Position != "" || n.Mode == progress.Polls {
		return nil
	}
	usage, err := n.SlotUsage(ctx)
	if err != nil || usage == nil {
		return err
	}
	table, role := n.Polling.Progress, conn.Config().User
	access, err := progress.ReadAccess(ctx, conn, table, role)
	if err != nil || access.Exists {
		return err
	}
	script := ddl.Setup{Name: n.Polling.Name, Progress: table}
	statements := []string{
		joinLines.Replace(script.CreateProgress()),
		joinLines.Replace(script.InsertSlotRow(ddl.Never)),
		repair.GrantSchema(table.Schema, role),
		repair.GrantTable("SELECT, UPDATE", table.SQL(), role),
	}
	n.add(Finding{
		Check:   "progress_sql",
		Level:   OK,
		Message: fmt.Sprintf("instead of running %s, an administrator can create only table %s. %s", repair.SetupName(), table, repair.StateTableHazard),
		Repair:  strings.Join(statements, ";\n"),
		SQL:     report.RepairOnly,
	})
	return nil
}
