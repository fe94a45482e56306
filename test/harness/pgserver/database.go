package pgserver

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outbox-relay/outbox-relay/test/harness/wait"
)

// DSN is the URL of a database on this server for user postgres, over TCP. It holds the password if there is one.
func (s *Server) DSN(database string) string {
	u := url.URL{
		Scheme:   "postgres",
		User:     url.User(superuser),
		Host:     net.JoinHostPort("127.0.0.1", strconv.Itoa(s.port)),
		Path:     "/" + database,
		RawQuery: "sslmode=disable",
	}
	if s.config.Password != "" {
		u.User = url.UserPassword(superuser, s.config.Password)
	}
	return u.String()
}

// CreateDatabase makes an empty database.
func (s *Server) CreateDatabase(ctx context.Context, name string) error {
	// template0 never has a session of somebody else on it, which would make the copy fail.
	create := "CREATE DATABASE " + pgx.Identifier{name}.Sanitize() + " TEMPLATE template0"
	if s.Major() >= 15 {
		create += " STRATEGY file_copy" // as before 15; else it is 4 MB of WAL, which every walsender of the server reads
	}
	if err := s.Exec(ctx, create); err != nil {
		return fmt.Errorf("create database %s: %w", name, err)
	}
	return nil
}

// DropDatabase drops a database with its replication slots, and ends the sessions on it.
func (s *Server) DropDatabase(ctx context.Context, name string) error {
	database, text := pgx.Identifier{name}.Sanitize(), "'"+name+"'"
	// A relay that is still up would connect again, so sessions are refused first. A walsender takes a moment to let go
	// of its slot.
	err := wait.Poll(ctx, 20*time.Millisecond, func(ctx context.Context) error {
		return s.Exec(ctx, "ALTER DATABASE "+database+" ALLOW_CONNECTIONS false",
			"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = "+text,
			"SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = "+text,
			"DROP DATABASE "+database+" WITH (FORCE)")
	})
	if err != nil {
		return fmt.Errorf("drop database %s: %w", name, err)
	}
	return nil
}

// Exec runs statements as user postgres, each in a transaction of its own.
func (s *Server) Exec(ctx context.Context, statements ...string) error {
	conn, err := pgx.Connect(ctx, s.DSN("postgres"))
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for _, sql := range statements {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return err
		}
	}
	return nil
}
