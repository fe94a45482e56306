// Package repair forwards to internal/repair.
package repair

import "github.com/outbox-relay/outbox-relay/internal/repair"

const (
	LockTimeout  = repair.LockTimeout
	ColumnHazard = repair.ColumnHazard
)

type Setup = repair.Setup

func WithLockTimeout(statement string) string { return repair.WithLockTimeout(statement) }
