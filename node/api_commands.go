package node

import (
	"context"
	"encoding/json"
	"net"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/internal/stream/console"
	"github.com/supnode/supnode/node/internal/actors/delivery"
	"github.com/supnode/supnode/node/internal/admission/preflight"
	"github.com/supnode/supnode/node/internal/platform/ports"
	sup "github.com/supnode/supnode/supervisor"
)

// Logs returns a reader for the log of a command on any node. It works without a leader. Its errors, and
// those of the reader, are *supervisor.Problem or the context's error.
func (n adapter) Logs(ctx context.Context, q backend.LogQuery) (log backend.LogReader, err error) {
	ctx = withOutageReads(ctx)
	if q.Access {
		log, err = n.commands.AccessLog(ctx, q, n.routes.Owners())
	} else {
		log, err = n.commands.Logs(ctx, q)
	}
	if err != nil {
		return nil, err
	}
	return outageLog{log}, nil
}

// outageLog keeps a reader from waiting for a leader when it looks up nodes, children or runs.
type outageLog struct{ backend.LogReader }

func (l outageLog) Next(ctx context.Context) (backend.LogPiece, error) {
	return l.LogReader.Next(withOutageReads(ctx))
}

// ListLogs returns up to 1,000 current or former commands in a supervisor's tree that have a log on a reachable
// node. It works even if no server knows the supervisor.
func (n adapter) ListLogs(ctx context.Context, name sup.Name) ([]sup.Key, error) {
	return n.commands.ListLogs(withOutageReads(ctx), name)
}

// FailedOutput returns the last 50 lines of a command's last failed run on the node at, with that run's secrets
// masked. It returns "" unless the node remembers a run that ended within the given time. An empty at means the
// child's current or last node.
func (n adapter) FailedOutput(ctx context.Context, k sup.Key, at sup.NodeName, within time.Duration) (string, error) {
	return n.commands.FailedOutput(ctx, k, at, within)
}

// SignalChild sends one of supervisor.Signals to the main process of a command on any node. If the
// command exits as a result, its restart policy applies as for any other exit. With an idempotency
// key in ctx, the signal is sent at most once. Errors are *supervisor.Problem or the context's
// error.
func (n *Node) SignalChild(ctx context.Context, k sup.Key, signal string) error {
	s, err := sup.ParseSignal(signal)
	if err != nil {
		return err
	}
	send := func(ctx context.Context) (json.RawMessage, error) { return nil, n.commands.Signal(ctx, k, string(s)) }
	key := idempotencyKey(ctx)
	if key == "" {
		_, err := send(ctx)
		return err
	}
	_, err = n.deliveries.Once(ctx, delivery.Message{Key: k, Cast: true, Type: "signal " + string(s)}, key, send)
	return err
}

// tunnel ends the service of a connection when the node shuts down.
type tunnel struct {
	n     *Node
	inner backend.Tunnel
}

// Connect connects to a TCP port of a command on any node. If name is set, it selects the child with
// that global name instead of k. Connect waits until the command is running and listening, or until
// ctx is done; it then returns the last failure. Errors are *supervisor.Problem.
//
// If k names a replica set, a ready replica is chosen. Port 0 means the port in the child's spec.
func (n adapter) Connect(ctx context.Context, k sup.Key, name string, port int) (backend.Tunnel, error) {
	t, err := n.ports.Connect(ctx, k, name, port)
	if err != nil {
		return nil, err
	}
	return &tunnel{n.Node, t}, nil
}

// Serve copies data between client and the command until either side closes, ctx is done or the node
// shuts down. The client must use the framing of package tunnel.
func (t *tunnel) Serve(ctx context.Context, client net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan struct{})
	t.n.callbacks.Go(func() { t.inner.Serve(ctx, client) }, func() { close(done) })
	select {
	case <-done:
	case <-t.n.life.Closing():
		cancel()
		<-done
	}
	t.Close() // inner.Serve is skipped after shutdown
	client.Close()
}

// Close closes a tunnel that is not being served.
func (t *tunnel) Close() { t.inner.Close() }

// Forward serves the protocol of `supnode forward` on carrier until the carrier fails, ctx is done
// or the node shuts down. The target is as for Connect.
func (n adapter) Forward(ctx context.Context, k sup.Key, name string, port int, carrier net.Conn) {
	done := make(chan struct{})
	target := ports.Target{Key: k, Name: name, Port: port}
	n.callbacks.Go(func() { n.ports.Forward(ctx, target, carrier) }, func() { close(done) })
	<-done
	carrier.Close()
}

// ShutdownTimeout returns the time that Leave would now give the node's children. By default, that is 30 s and
// the time that they need to stop, up to 15 minutes in all. A Config.ShutdownTimeout of 30 s or more is
// extended up to 90 s for the commands with a named volume.
func (n *Node) ShutdownTimeout() time.Duration {
	if n.cfg.ShutdownTimeout == 0 {
		return preflight.DefaultStopLimit + n.agent.StopTime(preflight.MaxStopLimit-preflight.DefaultStopLimit)
	}
	if n.exec == nil {
		return n.cfg.ShutdownTimeout
	}
	return n.cfg.ShutdownTimeout + min(n.exec.VolumeStopTimeout(), preflight.VolumeGrace(n.cfg.ShutdownTimeout))
}

// Console prepares the session of `supnode exec` with a command on any node. The program starts when
// the tunnel is served. Errors are *supervisor.Problem or the context's error.
func (n adapter) Console(ctx context.Context, k sup.Key, program console.ExecRequest) (backend.Tunnel, error) {
	by := reqctx.Requester(ctx)
	c, err := n.commands.OpenConsole(ctx, k, program, by)
	if err != nil {
		return nil, err
	}
	return &tunnel{n.Node, c}, nil
}

// Usage returns the CPU and memory usage of running commands across the cluster. Nodes that do not
// respond are listed in the result with an error.
func (n *Node) Usage(ctx context.Context, q sup.UsageQuery) (sup.Usage, error) {
	isPrefix := strings.HasSuffix(string(q.Supervisor), "*")
	if q.Supervisor != "" && q.Child == "" && !isPrefix { // a misspelled name must not look like an idle tree
		exists := backend.Query{Kind: backend.QuerySupervisor, Supervisor: q.Supervisor}
		if i := strings.LastIndexByte(string(q.Supervisor), '/'); i >= 0 {
			exists = backend.Query{Kind: backend.QueryChild, Supervisor: q.Supervisor[:i], Child: sup.ChildID(q.Supervisor[i+1:])}
		}
		if _, err := n.read(ctx, exists); err != nil && !n.isReplicaSet(ctx, exists) {
			return sup.Usage{}, err
		}
	}
	return n.commands.Usage(ctx, q)
}

// isReplicaSet reports whether a query for a child names a replica set instead.
func (n *Node) isReplicaSet(ctx context.Context, q backend.Query) bool {
	if q.Kind != backend.QueryChild {
		return false
	}
	q.Child += ".1"
	_, err := n.read(ctx, q)
	return err == nil
}
