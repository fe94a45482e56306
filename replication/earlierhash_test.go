package replication_test

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/outbox-relay/outbox-relay/replication"
	"github.com/outbox-relay/outbox-relay/test/harness/pgserver"
	"github.com/outbox-relay/outbox-relay/test/harness/pgtest"
)

// verifierOf returns the SCRAM verifier of exactly these bytes (RFC 5803).
func verifierOf(t *testing.T, text string) string {
	t.Helper()
	salt := []byte("0123456789abcdef")
	salted, err := pbkdf2.Key(sha256.New, text, salt, 4096, sha256.Size)
	if err != nil {
		t.Fatal(err)
	}
	key := func(label string) []byte {
		mac := hmac.New(sha256.New, salted)
		mac.Write([]byte(label))
		return mac.Sum(nil)
	}
	stored, encode := sha256.Sum256(key("Client Key")), base64.StdEncoding.EncodeToString
	return fmt.Sprintf("SCRAM-SHA-256$4096:%s$%s:%s", encode(salt), encode(stored[:]), encode(key("Server Key")))
}

func TestLoginWithTheHashOfAnEarlierSetup(t *testing.T) {
	t.Parallel()
	server := pgtest.New(t, pgserver.Config{Password: "secret"})
	padded := func(bytes int) string { return strings.Repeat("x", bytes-len("²")) + "²" }
	for i, test := range []struct {
		name, password, hashed string
		rejection              string
	}{
		{name: "current hash", password: "m²", hashed: "m2"},
		{name: "superscript", password: "m²", hashed: "m²"},
		{name: "composed by the earlier rule", password: "a\u0308µ", hashed: "äµ"},
		{name: "rejected by the earlier rule", password: "soft\u00adhyphen", hashed: "soft\u00adhyphen"},
		{name: "shorter than a block", password: padded(63), hashed: padded(63)},
		{name: "longer than a block", password: padded(65), hashed: padded(65)},
		{name: "exactly one block", password: padded(64), hashed: padded(64), rejection: "set the password again"},
		{name: "wrong password", password: "m²", hashed: "m³", rejection: "(SQLSTATE 28P01); check the password"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			db := pgtest.CreateDB(t, server)
			role := fmt.Sprint("earlier_", i)
			db.Exec(t, outboxTable)
			db.Exec(t, `CREATE PUBLICATION outbox FOR TABLE outbox WITH (publish = 'insert')`)
			db.Exec(t, `CREATE ROLE `+role+` LOGIN REPLICATION PASSWORD '`+verifierOf(t, test.hashed)+`'`)
			cfg := config(t, db)
			cfg.CreateSlot = true
			cfg.Connect = as(db.DSN, url.UserPassword(role, test.password))

			conn, sqlErr := cfg.Dial(t.Context())
			if err := replication.CloseSQL(conn); err != nil {
				t.Error(err)
			}
			_, streamErr := openSession(t, cfg)
			for kind, err := range map[string]error{"SQL": sqlErr, "replication": streamErr} {
				if test.rejection != "" {
					refusedForConfiguration(t, err, test.rejection)
				} else if err != nil {
					t.Errorf("%s connection: %v", kind, err)
				}
			}
		})
	}
}
