package postgres

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/feature/rds/auth"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outbox-relay/outbox-relay/internal/auth/awsauth"
	"github.com/outbox-relay/outbox-relay/internal/base/repair"
	"github.com/outbox-relay/outbox-relay/internal/postgres/errclass"
)

// The values of database.auth.
const (
	AuthPassword = "password"
	AuthAWSIAM   = "aws-iam"
)

// checkIAMEndpoint rejects an address that a token cannot be signed for.
func checkIAMEndpoint(config *pgx.ConnConfig) error {
	several := slices.ContainsFunc(config.Fallbacks, func(f *pgconn.FallbackConfig) bool { return f.Host != config.Host || f.Port != config.Port })
	if several || filepath.IsAbs(config.Host) {
		return errors.New("database.auth: aws-iam needs exactly one host name, because a token is valid for one endpoint; use the endpoint of the instance, or the cluster's writer endpoint")
	}
	return nil
}

// signIAMToken makes a new token the password. pgx calls it for each attempt, just before
// the login, with that connection's own copy of the configuration.
func (d *Database) signIAMToken(ctx context.Context, config *pgconn.Config, conn net.Conn) (net.Conn, error) {
	identity, err := d.AWS.Identity(ctx, config.Host)
	if err == nil {
		endpoint := net.JoinHostPort(config.Host, strconv.Itoa(int(config.Port)))
		config.Password, err = auth.BuildAuthToken(ctx, endpoint, identity.Region, config.User, identity)
	}
	if err == nil {
		return conn, nil
	}
	class := errclass.Refused
	if awsauth.IsTransient(err) {
		class = errclass.Transient
	}
	return conn, class.Problem(repair.ReasonAuth, "sign an RDS IAM token: %w", err) // pgx closes conn
}
