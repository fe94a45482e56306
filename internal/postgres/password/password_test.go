package password_test

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"regexp"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/internal/postgres/password"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

func TestMain(m *testing.M) { pgtest.WithShared(m).Run() }

var verifier = regexp.MustCompile(`^SCRAM-SHA-256\$4096:(.+)\$.+:(.+)$`)

func TestPreparedPasswordHasTheServersHash(t *testing.T) {
	t.Parallel()
	db := pgtest.NewDB(t)
	role := db.Name + "_login"
	db.Exec(t, `CREATE ROLE `+role)
	for _, text := range []string{
		"plain", "tab\t", "pässword", "pa\u0308ssword", "m²", "µs", "ﬁn", "😀²", "tab\t²", "ＡＢＣ",
		"a\u00a0b", "a\u200bb", "soft\u00adhyphen", "a\u1806b", "\u00ad", // mapped to a space or to nothing
		"a\u0340", "\u1d2c²", // prohibited or unassigned only before the normalization
		"\u05d0²\u05d1", "\u05d0²", "\u05d0a²\u05d1", "a\u2135", // right to left
		"a" + strings.Repeat("\u0316", 40) + "²",
	} {
		db.Exec(t, `SET password_encryption = 'scram-sha-256'; ALTER ROLE `+role+` PASSWORD '`+text+`'`)
		stored := verifier.FindStringSubmatch(pgtest.Lines(t, db, `SELECT rolpassword FROM pg_authid WHERE rolname = '`+role+`'`)[0])
		salt, err := base64.StdEncoding.DecodeString(stored[1])
		if err != nil {
			t.Fatal(err)
		}
		salted, err := pbkdf2.Key(sha256.New, password.Prepare(text), salt, 4096, sha256.Size)
		if err != nil {
			t.Fatal(err)
		}
		serverKey := hmac.New(sha256.New, salted)
		serverKey.Write([]byte("Server Key"))
		if base64.StdEncoding.EncodeToString(serverKey.Sum(nil)) != stored[2] {
			t.Errorf("for %+q, PostgreSQL has not hashed %+q", text, password.Prepare(text))
		}
	}
}
