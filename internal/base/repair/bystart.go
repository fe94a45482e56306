package repair

// ByStart is an error that the relay repairs by itself when it starts.
type ByStart struct {
	Err error
}

func (s *ByStart) Error() string {
	return s.Err.Error() + ". A normal start repairs that: slot recovery sends the missing events from the table. " + LosingEvents
}

// Unwrap returns the cause.
func (s *ByStart) Unwrap() error { return s.Err }
