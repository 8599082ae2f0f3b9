package rpc

import (
	"github.com/supnode/supnode/internal/textutil"
	"github.com/supnode/supnode/lease"
)

// Messages of the lease protocol.
//
// Deprecated: Use the types of the same names in package [lease].
type (
	Ack        = lease.Ack
	Farewell   = lease.Farewell
	FromAgent  = lease.FromAgent
	Goodbye    = lease.Goodbye
	Grant      = lease.Grant
	Held       = lease.Held
	Hello      = lease.Hello
	Refused    = lease.Refused
	Registered = lease.Registered
	Renew      = lease.Renew
	Spawn      = lease.Spawn
	Stop       = lease.Stop
	ToAgent    = lease.ToAgent
	Welcome    = lease.Welcome
)

// MaxBatch is the maximum number of items in one frame.
//
// Deprecated: Use [lease.MaxBatch].
const MaxBatch = lease.MaxBatch

// IsLoopback reports whether addr is a loopback address.
//
// Deprecated: Use [textutil.IsLoopback].
func IsLoopback(addr string) bool { return textutil.IsLoopback(addr) }
