package start

import "github.com/jackc/pgx/v5"

// Conn returns the connection of the snapshot's read-only transaction, for queries other than Run's.
func (s *Snapshot) Conn() *pgx.Conn { return s.conn }

// Tables returns the outbox tables that Run reads.
func (s *Snapshot) Tables() []Table { return s.tables }

// FromSQL returns the table as a FROM item that selects exactly the rows that are relayed.
func (t *Table) FromSQL() string { return t.quoted() }
