package repair

// These results of errclass.Reason decide what the program does next, so a misspelling must not compile.
// They are also released values of metric labels, and must not change. Reasons that are only labels have no constant.
const (
	// The connection or the login.
	ReasonAuth               = "auth"
	ReasonDNS                = "dns"
	ReasonNetwork            = "network"
	ReasonNoDatabase         = "no_database"
	ReasonStandby            = "standby"
	ReasonTLS                = "tls"
	ReasonTooManyConnections = "too_many_connections"

	// A statement.
	ReasonInternal        = "internal"
	ReasonPrivilege       = "privilege"
	ReasonUndefinedObject = "undefined_object"

	// The replication slot.
	ReasonSlotActive = "slot_active"
	ReasonSlotAhead  = "slot_ahead"
	ReasonSlotLost   = "slot_lost"

	// The outbox and its publication.
	ReasonNoTable          = "no_table"
	ReasonPublicationShape = "publication_shape"
	ReasonTableColumns     = "table_columns"
	ReasonTableKind        = "table_kind"
	ReasonTableUnnamed     = "table_unnamed"
)
