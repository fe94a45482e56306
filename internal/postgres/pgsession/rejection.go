package pgsession

import (
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// Rejection is why PostgreSQL has rejected a login with the SQLSTATE invalid_authorization_specification.
type Rejection int

// The causes that share that SQLSTATE.
const (
	OtherRejection       Rejection = iota // also any other error
	MissingRole                           // the role does not exist
	NoLogin                               // the role has NOLOGIN
	MissingRoleOrNoLogin                  // only the message, which is translated, tells them apart
	NoHBAEntry                            // no line of pg_hba.conf admits the connection
	NoClientCertificate                   // the matching line requires one
	MethodFailed                          // a method without a password of PostgreSQL's, such as cert, peer or ldap
)

// RejectionOf goes by the server's routine, because lc_messages translates the message. It reads the message where one
// routine has two causes, and where a proxy has dropped the routine.
func RejectionOf(err error) Rejection {
	const invalidAuthorization = "28000"
	pg, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || pg.Code != invalidAuthorization {
		return OtherRejection
	}
	says := func(text string) bool { return strings.Contains(pg.Message, text) }
	switch {
	case says("does not exist"):
		return MissingRole
	case says("not permitted to log in"):
		return NoLogin
	case pg.Routine == "InitializeSessionUserId":
		return MissingRoleOrNoLogin
	case says("pg_hba.conf"): // the file's name is in every translation
		return NoHBAEntry
	case pg.Routine == "ClientAuthentication", says("client certificate"):
		return NoClientCertificate
	case pg.Routine == "auth_failed", says("authentication failed"):
		return MethodFailed
	}
	return OtherRejection
}

// MayLackRole reports that the role does not, or may not, exist.
func (r Rejection) MayLackRole() bool { return r == MissingRole || r == MissingRoleOrNoLogin }
