package router

import "github.com/outbox-relay/outbox-relay/schema"

// Op is a kind of change, identified by Debezium's letter.
//
// Deprecated: Use replication.Op.
type Op byte

// The kinds of change.
//
// Deprecated: Use replication.Op.
const (
	OpInsert   Op = 'c'
	OpRead     Op = 'r'
	OpUpdate   Op = 'u'
	OpDelete   Op = 'd'
	OpTruncate Op = 't'
)

// Action is what to do with a change.
//
// Deprecated: Use Router.OnUpdate.
type Action byte

// The actions.
//
// Deprecated: Use Router.OnUpdate.
const (
	Publish Action = iota
	Drop
	DropWarn
	DropError
	Fail
)

// Action returns what to do with a kind of change.
//
// Deprecated: Route inserts, ignore deletes and truncations, and use OnUpdate for updates.
func (r *Router) Action(op Op) Action {
	switch op {
	case OpInsert, OpRead:
		return Publish
	case OpUpdate:
		return map[string]Action{"warn": DropWarn, "error": DropError, "fatal": Fail}[r.OnUpdate()]
	}
	return Drop
}

// Unexpanded is the reason why a JSON payload was not expanded.
//
// Deprecated: Use schema.Unexpanded.
type Unexpanded = schema.Unexpanded

// The reasons.
//
// Deprecated: Use the constants of package schema.
const (
	Expanded   Unexpanded = ""
	NotText               = schema.NotText
	NotObject             = schema.NotObject
	NotJSON               = schema.NotJSON
	NotUniform            = schema.NotUniform
)
