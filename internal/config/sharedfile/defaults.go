package sharedfile

// The defaults of options that both programs have. If they differed, the pruner would follow another relay's progress.
const (
	DefaultSlot        = "outbox_relay"
	DefaultPublication = "outbox_relay"
	DefaultTable       = "public.outbox"
)
