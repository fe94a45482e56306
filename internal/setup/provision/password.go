package provision

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/internal/postgres/password"
)

// placeholderPassword stands for the password in the manual's examples, so everybody knows it.
const placeholderPassword = "PASSWORD"

// scramIterations is PostgreSQL's default for scram_iterations.
const scramIterations = 4096

// scramVerifier returns what PostgreSQL stores for a password (RFC 5803).
func scramVerifier(text string) (string, error) {
	salt := []byte(rand.Text())
	salted, err := pbkdf2.Key(sha256.New, password.Prepare(text), salt, scramIterations, sha256.Size)
	if err != nil {
		return "", fmt.Errorf("hash the password: %w", err)
	}
	key := func(label string) []byte {
		mac := hmac.New(sha256.New, salted)
		mac.Write([]byte(label))
		return mac.Sum(nil)
	}
	stored, encode := sha256.Sum256(key("Client Key")), base64.StdEncoding.EncodeToString
	return fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s", scramIterations, encode(salt), encode(stored[:]), encode(key("Server Key"))), nil
}

const hashedPasswordHint = "If the server rejects hashed passwords, create the role yourself and run the setup again."

// setPasswordSQL replaces its errors with new ones, because their context would quote the verifier.
const setPasswordSQL = `DO $$
BEGIN
    EXECUTE format('ALTER ROLE %I PASSWORD %L', current_setting('outbox_relay.role'), current_setting('outbox_relay.verifier'));
EXCEPTION WHEN OTHERS OR query_canceled THEN
    RAISE EXCEPTION USING ERRCODE = SQLSTATE, MESSAGE = SQLERRM,
        HINT = '` + hashedPasswordHint + `';
END
$$`

// setPassword sends only a verifier, and keeps it out of the text of every statement.
func setPassword(ctx context.Context, conn *pgx.Conn, role Role) error {
	verifier, err := scramVerifier(role.Password)
	if err != nil {
		return err
	}
	var mayCopy bool
	err = conn.QueryRow(ctx, `SELECT has_database_privilege(current_database(), 'TEMPORARY') FROM set_config('outbox_relay.role', $1, true)`, role.Name).Scan(&mayCopy)
	switch {
	case err != nil:
	case mayCopy:
		err = copyVerifier(ctx, conn, verifier)
	default:
		_, err = conn.Exec(ctx, `SELECT set_config('outbox_relay.verifier', $1, true)`, verifier)
	}
	if err != nil {
		return err
	}
	_, err = conn.Exec(ctx, setPasswordSQL)
	return err
}

// copyVerifier uses COPY, whose data is not logged. Parameters are, with log_statement = all.
func copyVerifier(ctx context.Context, conn *pgx.Conn, verifier string) error {
	if _, err := conn.Exec(ctx, `CREATE TEMPORARY TABLE outbox_relay_secret (verifier text)`); err != nil {
		return err
	}
	if _, err := conn.PgConn().CopyFrom(ctx, strings.NewReader(verifier+"\n"), `COPY pg_temp.outbox_relay_secret FROM STDIN`); err != nil {
		return err
	}
	_, err := conn.Exec(ctx, `SELECT set_config('outbox_relay.verifier', verifier, true) FROM pg_temp.outbox_relay_secret;
		DROP TABLE pg_temp.outbox_relay_secret`)
	return err
}
