package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/cli/eventline"
	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/internal/mux"
	"github.com/supnode/supnode/internal/tunnel"
	"github.com/supnode/supnode/rpc"
	"github.com/supnode/supnode/supervisor"
)

// forwardRetry is the pause before a failed connection attempt is repeated.
const forwardRetry = 100 * time.Millisecond

func (c *command) forward() *cobra.Command {
	f := &forwarder{c: c}
	cmd := &cobra.Command{
		Use: "forward LISTEN TARGET", Short: "Forward a local port to a child or replica set on any node", Args: takes("LISTEN", "TARGET"),
		Long: "Accept TCP connections and forward them to a command, wherever it runs. Connections to a\n" +
			"replica set rotate over its ready replicas. While the target restarts or moves, new\n" +
			"connections wait.\n\n" +
			"LISTEN is PORT (loopback only) or HOST:PORT; port 0 picks a free one. TARGET is SUP/CHILD or a\n" +
			"global name, followed by :PORT unless the child's spec has a port.",
		Example: "  supnode forward 5432 shop/db:5432\n  supnode forward 0.0.0.0:80 shop/web",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if f.path, f.port, err = target(args[1]); err != nil {
				return err
			}
			f.target = args[1]
			return f.run(cmd.Context(), args[0])
		},
	}
	cmd.Flags().DurationVar(&f.wait, "timeout", 10*time.Second, "how long a connection waits for the command to run and listen")
	c.addClientFlags(cmd)
	return cmd
}

// target parses SUP/CHILD[:PORT] or NAME[:PORT] into an API path and a port.
func target(text string) (path []string, port string, err error) {
	who, port, hasPort := strings.Cut(text, ":")
	if n, err := strconv.ParseUint(port, 10, 16); hasPort && (err != nil || n == 0) {
		return nil, "", usagef("invalid target %q: use SUP/CHILD:PORT or NAME:PORT, such as pool/db:5432", text)
	}
	if k, ok := supervisor.Name(who).Parent(); ok {
		return childPath(string(k.Supervisor), string(k.Child)), port, nil
	}
	if wrong := supervisor.WrongGlobalName(who); wrong != "" {
		return nil, "", usagef("%s", wrong)
	}
	return aName.path([]string{who}), port, nil
}

// listenAt returns the listen address. The default host is loopback.
func listenAt(text string) (string, error) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = "", text
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return "", usagef("invalid listen address %q: use PORT or HOST:PORT", text)
	}
	if host == "" {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port), nil
}

// forwarder forwards connections to one target through one node at a time.
type forwarder struct {
	c       *command
	cluster *httpclient.Client
	carrier *mux.Client[struct{}]
	target  string
	path    []string // of the child or global name
	port    string   // empty for the port in the spec
	wait    time.Duration

	mu         sync.Mutex
	switchedAt time.Time // last change of node
	reportedAt time.Time // last error printed
}

// run accepts connections until ctx is done.
func (f *forwarder) run(ctx context.Context, listen string) (err error) {
	if f.wait <= 0 || f.wait > admin.MaxTimeout {
		return usagef("--timeout %s: must be positive and at most %s", f.wait, admin.MaxTimeout)
	}
	if f.cluster, err = f.c.cluster(); err != nil {
		return err
	}
	addr, err := listenAt(listen)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return fmt.Errorf("listen for connections: %w", err)
	}
	defer l.Close()
	if err := f.checkTarget(ctx); err != nil {
		return err
	}
	if f.c.output == "json" {
		err = json.NewEncoder(f.c.Out).Encode(map[string]string{"listen": l.Addr().String(), "target": f.target})
	} else {
		_, err = fmt.Fprintf(f.c.Out, "%s forwards to %s\n", l.Addr(), f.target)
	}
	if err != nil {
		return err
	}
	f.carrier = mux.NewClient(ctx, func(ctx context.Context, _ struct{}) (io.ReadWriteCloser, error) {
		return f.upgrade(ctx, mux.Protocol)
	})
	defer f.carrier.Close()
	f.serve(ctx, l)
	return nil
}

// checkTarget rejects a mistyped target. An unreachable cluster is no error: it may come back.
func (f *forwarder) checkTarget(ctx context.Context) error {
	var child supervisor.ChildInfo
	get := func(path ...string) error {
		if f.cluster.Get(ctx, &child, url.Values{"consistency": {"stale"}}, path...) == nil {
			return nil
		}
		return f.cluster.Get(ctx, &child, nil, path...)
	}
	err := get(f.path...)
	if problemCode(err) == supervisor.CodeNameNotFound { // it may be the NAME of "supnode run"
		name := f.path[len(f.path)-1]
		if only, failed := f.c.onlyChild(ctx, name, true); failed == nil {
			// Only a hint: a global name that is briefly unassigned must not resolve to another child.
			return fmt.Errorf("%w; did you mean %s/%s?", err, name, only)
		}
	}
	if last := len(f.path) - 1; problemCode(err) == supervisor.CodeChildNotFound &&
		get(append(f.path[:last:last], f.path[last]+".1")...) == nil && child.ReplicaOf != "" {
		err = nil
	}
	path, _, _ := strings.Cut(f.target, ":")
	switch k, _ := supervisor.Name(path).Parent(); {
	case isChildNotFound(err) && f.c.isEmptySet(ctx, k): // it may be scaled up later
	case err == nil && child.Type == supervisor.TypeSupervisor:
		return usagef("%s is a supervisor: specify one of its children; see supnode ps %[1]s", path)
	case err == nil && child.ID != "" && child.Port == 0 && f.port == "":
		return usagef("%s has no port in its spec: use %[1]s:PORT", f.target)
	case problemCode(err) != "" && !httpclient.Passing(err):
		return err
	}
	return nil
}

// serve accepts connections. Beyond its limits they wait in the listen queue.
func (f *forwarder) serve(ctx context.Context, l net.Listener) {
	var conns sync.WaitGroup
	defer conns.Wait()
	defer context.AfterFunc(ctx, func() { l.Close() })()
	open := make(chan struct{}, min(mux.MaxStreams, rpc.MaxFiles()/10*9))
	pending := make(chan struct{}, mux.MaxPending)
	for ctx.Err() == nil {
		conn, err := l.Accept()
		if err != nil {
			f.report(ctx, "cannot accept a connection", err)
			wait(ctx, forwardRetry)
			continue
		}
		open <- struct{}{}
		conns.Go(func() {
			defer func() { <-open }()
			deadline := time.Now().Add(f.wait)
			pending <- struct{}{}
			upstream, err := f.connect(ctx, deadline)
			<-pending
			if err != nil {
				f.report(ctx, "cannot connect to "+f.target, err)
				mux.Reset(conn)
				return
			}
			upstream(ctx, conn)
		})
	}
}

// connect retries until the target accepts a connection or the deadline passes.
func (f *forwarder) connect(ctx context.Context, deadline time.Time) (mux.Upstream, error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	last := fmt.Errorf("no response within %s", f.wait)
	for ; ctx.Err() == nil; wait(ctx, forwardRetry) {
		upstream, err := f.dial(ctx)
		if err == nil {
			return upstream, nil
		}
		switch problemCode(err) {
		case supervisor.CodeForbidden, supervisor.CodeUnauthorized, supervisor.CodeInvalidSpec, supervisor.CodeOlderNodes:
			return nil, err
		case "": // the client fails over by itself
		default:
			f.switchNode() // this one may be cut off, full or shutting down
		}
		if ctx.Err() == nil {
			last = err
		}
	}
	return nil, last
}

func (f *forwarder) dial(ctx context.Context) (mux.Upstream, error) {
	stream, err := f.carrier.Open(ctx, struct{}{})
	if p, ok := errors.AsType[*httpclient.Problem](err); !ok || p.Code != "invalid_spec" && p.Code != "older_nodes" {
		return func(ctx context.Context, conn net.Conn) { mux.Pipe(ctx, conn, stream) }, err
	}
	// An older node needs one tunnel per connection.
	through, err := f.upgrade(ctx, admin.TunnelProtocol)
	return func(ctx context.Context, conn net.Conn) {
		defer context.AfterFunc(ctx, func() { through.Close() })()
		_ = tunnel.Carry(conn, through) // both peers see a failure as a reset
	}, err
}

func (f *forwarder) upgrade(ctx context.Context, protocol string) (io.ReadWriteCloser, error) {
	query := url.Values{"timeout": {(f.wait / 2).String()}}
	if f.port != "" {
		query.Set("port", f.port)
	}
	path := slices.Concat(f.path, []string{"connect"})
	return f.cluster.Connect(ctx, httpclient.Request{Method: http.MethodPost, Path: path, Query: query, Light: true}, protocol)
}

// switchNode sends new connections through the next address, if there is one.
func (f *forwarder) switchNode() {
	if f.oncePerSecond(&f.switchedAt) && f.cluster.PreferNext() {
		f.carrier.Reconnect(struct{}{})
	}
}

func (f *forwarder) report(ctx context.Context, what string, err error) {
	if ctx.Err() == nil && f.oncePerSecond(&f.reportedAt) {
		fmt.Fprintf(f.c.Err, "supnode: %s: %s\n", what, eventline.Printable(err.Error()))
	}
}

func (f *forwarder) oncePerSecond(last *time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(*last) < time.Second {
		return false
	}
	*last = time.Now()
	return true
}

// problemCode returns the code with which a node refused a request or a connection, if it did.
func problemCode(err error) supervisor.Code {
	if p, ok := errors.AsType[*httpclient.Problem](err); ok {
		return supervisor.Code(p.Code)
	}
	if r, ok := errors.AsType[*mux.Refusal](err); ok {
		return supervisor.Code(r.Code)
	}
	return ""
}
