// Package backend holds what the HTTP API and the CLI need from a node, and applications do not.
//
// Go cannot share a name among the packages of one module only, unless an internal package declares it.
// The packages node and admin therefore set the variables of this package when they are initialized.
package backend

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"net"
	"os"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/actors/actorhost"
	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/internal/stream/console"
	sup "github.com/supnode/supnode/supervisor"
)

// Package node sets these functions.
var (
	// Of returns the backend of a *node.Node.
	Of func(node any) Node
	// PrepareRecovery reads a data directory or a backup, and plans a new cluster from it.
	PrepareRecovery func(context.Context, RecoveryOptions) (Recovery, error)
	// AdmitOffline runs the checks of the leader against a state, for simulations.
	AdmitOffline func(*fsm.State, fsm.Command) (fsm.Command, *sup.Problem)
	// Sweep kills the processes that exited nodes have left on this host.
	Sweep func(context.Context) (killed int, err error)
	// LogStart returns the position at which the output of an incarnation begins.
	LogStart func(node sup.NodeName, incarnation uint64) string
	// CheckDenyEnv checks the patterns of exec.deny_env.
	CheckDenyEnv func(patterns []string) error
)

// Package admin sets these functions.
var (
	// ParseManifest decodes a manifest from JSON and runs the checks of an apply that need no cluster,
	// with the same messages. It returns the manifest as it was written, without defaults.
	ParseManifest func(text []byte) (sup.Spec, []sup.FieldError)
	// ManifestSchema returns the JSON Schema of a manifest.
	ManifestSchema func() ([]byte, error)
)

// Node has the methods of a node that are not for applications. Package node documents each of them. Their
// errors are *supervisor.Problem or the context's error.
type Node interface {
	// Commands and queries.
	Do(ctx context.Context, cmd fsm.Command, key string) (fsm.Outcome, error)
	DoCommitted(ctx context.Context, cmd fsm.Command, key string) (fsm.Outcome, error)
	Read(ctx context.Context, q Query) (Answer, error)
	Once(ctx context.Context, key string, request []byte, run func(context.Context) (json.RawMessage, error)) (json.RawMessage, error)

	// Authorization.
	Guard(judge Judge)
	Authority() auth.Authority
	Permit(ctx context.Context) error
	LeaderHasTokens() bool

	// Logs and tunnels of commands.
	Logs(ctx context.Context, q LogQuery) (LogReader, error)
	ListLogs(ctx context.Context, name sup.Name) ([]sup.Key, error)
	FailedOutput(ctx context.Context, k sup.Key, at sup.NodeName, within time.Duration) (string, error)
	Connect(ctx context.Context, k sup.Key, name string, port int) (Tunnel, error)
	Forward(ctx context.Context, k sup.Key, name string, port int, carrier net.Conn)
	Console(ctx context.Context, k sup.Key, program console.ExecRequest) (Tunnel, error)

	// StoppedRoutes returns the routes that stopped apps keep.
	StoppedRoutes() []sup.RouteInfo

	// The CLI's uploads.
	Bundles(ctx context.Context) ([]sup.BundleInfo, error)
	PutBundle(ctx context.Context, archive io.Reader, want sup.Digest) (sup.BundleInfo, error)
	OpenBundle(ctx context.Context, d sup.Digest) (*os.File, error)
	RenewBundle(ctx context.Context, d sup.Digest) (sup.BundleInfo, error)
	DeleteBundle(ctx context.Context, d sup.Digest) (remaining []sup.NodeName, err error)

	// The process of the supnode command.
	StartRestart(ctx context.Context, name sup.NodeName) (sup.NodeInfo, error)
	Reread()

	// Actors returns the node's actors, for tests and benchmarks.
	Actors() *actorhost.System
}

// Judge is an authorizer. It returns a problem unless token has the needed role. The token is empty
// if the client sent none.
type Judge func(token string, needs sup.Role) *sup.Problem

// A Tunnel is a connection to a command. The caller must call Serve or Close.
type Tunnel interface {
	// Serve copies data between client and the command until either side closes, ctx is done or the
	// node shuts down.
	Serve(ctx context.Context, client net.Conn)
	// Close closes a tunnel that is not being served.
	Close()
}

// MadeName generates the name of an unnamed supervisor. The same non-empty idempotency key yields
// the same name.
func MadeName(key string) sup.Name {
	if key == "" {
		key = rand.Text()
	}
	sum := sha256.Sum256([]byte(key))
	return sup.Name("supervisor-" + hex.EncodeToString(sum[:6]))
}
