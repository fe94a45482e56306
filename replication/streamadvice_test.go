package replication

import (
	"errors"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/test/harness/printed"
)

func TestIncidentMessages(t *testing.T) {
	t.Parallel()
	s := &Stream{slot: "outbox_relay"}
	s.dec.begin.CommitLSN = 0x100
	fail := func(code, message string) error {
		return s.serverError(&pgconn.PgError{Severity: "ERROR", Code: code, Message: message})
	}
	for name, err := range map[string]error{
		"publication-recreated": fail("42704", `publication "outbox_relay" does not exist`),
		"table-overlooked":      fail("XX000", `could not map filenode "base/5/16" to relation OID`),
		"server-error":          fail("22021", `invalid byte sequence for encoding "UTF8"`),
		"row-too-large":         s.refuseLong(200 << 20),
	} {
		printed.Golden(t, name, err.Error())
		if remedy, found := errors.AsType[*Remedy](err); found {
			t.Errorf("%s: a program is offered %q, which discards events", name, remedy.SQL)
		}
	}
}
