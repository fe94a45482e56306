package replication

import (
	"crypto/tls"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// The messages are those of PostgreSQL 15 with a German lc_messages.
func TestLoginAdviceDoesNotDependOnTheServersLanguage(t *testing.T) {
	t.Parallel()
	rejection := func(routine, message string) *pgconn.PgError {
		return &pgconn.PgError{Severity: "FATAL", Code: "28000", Routine: routine, Message: message}
	}
	plain := pgconn.Config{Host: "db", User: "relay", Password: "secret"}
	encrypted, certified := plain, plain
	encrypted.TLSConfig, certified.TLSConfig = new(tls.Config), &tls.Config{Certificates: make([]tls.Certificate, 1)}
	socket, pooled := pgconn.Config{Host: "/run/postgresql", User: "relay"}, pgconn.Config{Host: "db", User: "relay.project"}
	const noEntry = "kein pg_hba.conf-Eintrag für Host »127.0.0.1«, Benutzer »relay«, Datenbank »shop«, "
	for _, test := range []struct {
		config pgconn.Config
		err    *pgconn.PgError
		advice string
	}{
		{plain, rejection("InitializeSessionUserId", "Rolle »relay« hat keine Berechtigung zum Einloggen"), `ALTER ROLE "relay" LOGIN`},
		{plain, rejection("InitializeSessionUserId", "Rolle »relay« existiert nicht"), "if the role does not exist, create it"},
		{plain, rejection("ClientAuthentication", noEntry+"keine Verschlüsselung"), "may require TLS"},
		{encrypted, rejection("ClientAuthentication", noEntry+"SSL-Verschlüsselung"), "; add this line to pg_hba.conf"},
		{encrypted, rejection("ClientAuthentication", "Verbindung erfordert ein gültiges Client-Zertifikat"), "database.sslcert"},
		{certified, rejection("auth_failed", "Zertifikatauthentifizierung für Benutzer »relay« fehlgeschlagen"), "database.sslcert"},
		{socket, rejection("auth_failed", "Peer-Authentifizierung für Benutzer »relay« fehlgeschlagen"), "peer authentication"},
		{pooled, rejection("InitializeSessionUserId", "Rolle »relay« existiert nicht"), `passed the login on as role "relay"`},
		{pooled, &pgconn.PgError{Code: "28P01", Message: "Passwort-Authentifizierung für Benutzer »relay« fehlgeschlagen"}, `passed the login on as role "relay"`},
		{pooled, &pgconn.PgError{Code: "28P01", Message: "Passwort-Authentifizierung für Benutzer »relay.project« fehlgeschlagen"}, "no password was given"},
	} {
		if got := connectError(&pgx.ConnConfig{Config: test.config}, test.err); !strings.Contains(got.Error(), test.advice) {
			t.Errorf("want the advice %q in: %v", test.advice, got)
		}
	}
}
