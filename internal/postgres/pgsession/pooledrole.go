package pgsession

import (
	"errors"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// LoginSeparators can precede the project in the login for a pooler.
const LoginSeparators = ".@"

// RoleBehindPooler returns the role whose name or password the server has rejected, if that is only a part of the
// login. Otherwise it returns "". A pooler for several projects, such as Supabase's, passes ROLE.PROJECT on as ROLE.
func RoleBehindPooler(login string, err error) string {
	const invalidPassword = "28P01"
	rejection, rejected := errors.AsType[*pgconn.PgError](err)
	end := strings.LastIndexAny(login, LoginSeparators)
	if !rejected || end < 0 {
		return ""
	}
	role := login[:end]
	// Supavisor looks the role up itself, and reports a missing one as an internal error that does not name it.
	if strings.Contains(rejection.Message, "(EAUTHQUERY) user not found") {
		return role
	}
	if rejection.Code != invalidPassword && !RejectionOf(err).MayLackRole() {
		return ""
	}
	// In every language, the message quotes the role that the server was given, but with that language's quotation marks.
	if quoted := regexp.MustCompile(`["'\p{Pi}\p{Pf}„]\p{Zs}?` + regexp.QuoteMeta(role) + `\p{Zs}?["'\p{Pi}\p{Pf}]`); quoted.MatchString(rejection.Message) {
		return role
	}
	return ""
}
