// Package sqlstate recognizes PostgreSQL's errors from any driver, for the packages that run in an application's transaction.
package sqlstate

import (
	"errors"
	"fmt"
)

const (
	// InsufficientPrivilege is the SQLSTATE of a statement that the role may not run.
	InsufficientPrivilege = "42501"
	// UndefinedTable means that a table does not exist.
	UndefinedTable = "42P01"
	// UndefinedColumn means that a column does not exist.
	UndefinedColumn = "42703"
	// CannotConnectNow is the SQLSTATE of a login to a server that is starting or shutting down.
	CannotConnectNow = "57P03"
	// QueryCanceled is the SQLSTATE of a statement that an administrator or statement_timeout has interrupted.
	QueryCanceled = "57014"
)

// Is reports whether err has the SQLSTATE. The errors of both pgx and lib/pq provide it.
func Is(err error, code string) bool {
	var server interface{ SQLState() string }
	return errors.As(err, &server) && server.SQLState() == code
}

// IsWriteDenied reports that a write failed because the role lacks a privilege, or because the session or the server is read-only.
func IsWriteDenied(err error) bool {
	const readOnlyTransaction = "25006"
	return Is(err, InsufficientPrivilege) || Is(err, readOnlyTransaction)
}

// IsUnavailableFunction reports that the server lacks a function, or does not let the role call it. Aurora uses
// the first two codes, for functions that it does not support, and for those that need logical replication.
func IsUnavailableFunction(err error) bool {
	const featureNotSupported, wrongState, undefinedFunction = "0A000", "55000", "42883"
	return Is(err, featureNotSupported) || Is(err, wrongState) || Is(err, undefinedFunction) || Is(err, InsufficientPrivilege)
}

// ExplainMissingTable appends the remedy to an error about a table that does not exist. It returns any other error unchanged.
func ExplainMissingTable(err error, remedy string) error {
	if !Is(err, UndefinedTable) {
		return err
	}
	return fmt.Errorf("%w; check the database and search_path, or %s", err, remedy)
}

// ExplainDenied appends the remedy to an error about a missing privilege. It returns any other error unchanged.
func ExplainDenied(err error, remedy string) error {
	if !Is(err, InsufficientPrivilege) {
		return err
	}
	return fmt.Errorf("%w; %s", err, remedy)
}
