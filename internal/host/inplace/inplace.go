// Package inplace connects a node that restarts in place to the process that runs it. The node
// follows the protocol with the cluster, and the process replaces itself with the installed binary.
//
// A [Handover] carries state and open descriptors across the execve. A [Gate] pauses listeners
// without closing them, so that new connections wait in the kernel's queue.
//
// A node may also have a keeper: a parent process that holds the same state as records, and starts the
// node again after a crash. [Keeper] is the node's link to it.
package inplace

import "context"

// Process is an operating system process that can replace itself.
type Process interface {
	// Check has the installed binary confirm that it accepts the config and can take over. It
	// changes nothing. guardianVersion is 0 if there is no guardian. The operator sees its error.
	Check(ctx context.Context, guardianVersion int) (Binary, error)
	// Pause stops accepting API requests and cancels the application's background task. It waits for
	// both until ctx is done.
	Pause(ctx context.Context) (resume func())
	// Exec adds the state of the process to h and executes the binary of the last Check. It returns
	// only if that fails, and the process then serves as before.
	Exec(ctx context.Context, h *Handover) error
	// Inherited returns what the previous binary handed over, or nil after an ordinary start.
	Inherited() *Handover
	// RequiresTokens reports whether the process calls Node.Guard as soon as the node has started.
	RequiresTokens() bool
}

// Binary describes the installed binary.
type Binary struct {
	Version  string
	Level    uint64 // its format.Version
	Guardian int    // the version of the guardian that it would take over, or 0 if there is none
}

type contextKey struct{}

// NewContext returns a context that lets node.Start start a node that can restart in place.
func NewContext(ctx context.Context, p Process) context.Context {
	return context.WithValue(ctx, contextKey{}, p)
}

// FromContext returns the process of NewContext, or nil for an embedded node.
func FromContext(ctx context.Context) Process {
	p, _ := ctx.Value(contextKey{}).(Process)
	return p
}

type dryRunKey struct{}

// DryRun returns a context with which node.Start starts no node. It only validates the config and loads
// the data directory, which the running node still uses.
func DryRun(ctx context.Context) context.Context { return context.WithValue(ctx, dryRunKey{}, true) }

// IsDryRun reports whether ctx comes from DryRun.
func IsDryRun(ctx context.Context) bool { return ctx.Value(dryRunKey{}) != nil }
