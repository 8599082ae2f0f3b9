package actor

import (
	"fmt"

	"github.com/supnode/supnode/internal/actors/ref"
)

// Key identifies a child across its incarnations.
type Key = ref.Key

// Incarnation is the fencing token of one start of a child. It increases with every start and stays
// below 2^53. A resource that rejects tokens lower than the highest it has seen is safe from a
// paused predecessor.
type Incarnation = ref.Incarnation

// Reason is the reason an incarnation exited or is stopping.
type Reason string

// Exit reasons.
const (
	Normal   Reason = "normal"   // stopped itself without an error
	Shutdown Reason = "shutdown" // stopped on request
	Killed   Reason = "killed"   // exceeded its shutdown timeout or was killed
	Error    Reason = "error"    // returned an error, panicked or failed in init

	// Reported only to monitors:
	NodeDown Reason = "node_down" // its node was lost
	Gone     Reason = "gone"      // was not running when the monitor was created
)

// Exit describes an incarnation that has stopped completely.
type Exit struct {
	Key         Key
	Incarnation Incarnation
	Reason      Reason
	Detail      string // the error, or the panic and its stack
	InitFailed  bool   // init did not succeed
	Unfit       bool   // this program cannot read the child's stored data, but another may
	RolledBack  bool   // the actor discarded unsaved changes, and restarts without counting as a crash
	// Cause is set for a Watch if the runtime ended the incarnation, as after a panic or a timeout.
	// Unlike Detail, it has no text from the application.
	Cause string
	// Undecodable is set for a Watch if init failed because this program cannot decode the child's arguments.
	Undecodable bool
}

// causePanic is the Cause of every panic.
const causePanic = "panic"

// killedFor returns the exit of an incarnation that the runtime kills on its own initiative.
func killedFor(cause string) Exit { return Exit{Reason: Killed, Detail: cause, Cause: cause} }

func (e Exit) String() string {
	return fmt.Sprintf("%s %d: %s %s", e.Key, e.Incarnation, e.Reason, e.Detail)
}
