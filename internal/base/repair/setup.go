package repair

// ColumnHazard is the consequence of adding a column to an application's table.
const ColumnHazard = "that breaks statements that expect the old columns, such as RETURNING *, COPY without a column list or NEW.* in a trigger, " +
	"and logical replication subscribers of the table"

// Setup is an error whose repair is -setup, or a migration, with the relay's options.
type Setup struct {
	Err error
	// Position is the column that the setup must add, or "". It does so only with -mode polling or -slot.recover.
	Position string
	// Recover means that the column is for slot recovery.
	Recover bool
	// Replaces is the step whose statements the error had before BySetup, if it had any.
	Replaces SetupStep
}

// Error names the migration first, because the options that both need end the message.
func (s *Setup) Error() string {
	text := s.Err.Error() + "; " + ApplyMigration() + ", or " + RunSetupWithSameOptions()
	if s.Position == "" {
		return text
	}
	var added Options
	if s.Recover {
		added = With("slot.recover", "true")
	}
	return text + Either(" ", ", adding ") + added.WithText("table.field.position", s.Position).String()
}

func (s *Setup) Unwrap() error { return s.Err }
