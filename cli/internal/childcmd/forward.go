package childcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/lookup"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/internal/stream/mux"
	"github.com/supnode/supnode/rpc"
	"github.com/supnode/supnode/supervisor"
)

const (
	// forwardRetry is the pause before a failed connection attempt is repeated.
	forwardRetry = 100 * time.Millisecond
	// forwardFailover is how long a connection waits for one address before it also tries the next.
	forwardFailover = time.Second
)

func (c *command) forward() *cobra.Command {
	f := &forwarder{c: c}
	cmd := &cobra.Command{
		Use: "forward LISTEN TARGET", Short: "Forward a local port to a child or replica set on any node",
		Args: session.Takes("LISTEN", "TARGET"),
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
	cmd.Flags().DurationVar(&f.drain, "drain-timeout", 4*time.Second, "how long open connections may continue after SIGTERM or SIGINT")
	c.AddClientFlags(cmd)
	return cmd
}

// target parses SUP/CHILD[:PORT] or NAME[:PORT] into an API path and a port.
func target(text string) (path []string, port string, err error) {
	who, port, hasPort := strings.Cut(text, ":")
	if n, err := strconv.ParseUint(port, 10, 16); hasPort && (err != nil || n == 0) {
		return nil, "", session.Usagef("invalid target %q: use SUP/CHILD:PORT or NAME:PORT, such as pool/db:5432", text)
	}
	if k, ok := supervisor.Name(who).Parent(); ok {
		return session.ChildPath(string(k.Supervisor), string(k.Child)), port, nil
	}
	if wrong := supervisor.WrongGlobalName(who); wrong != "" {
		return nil, "", session.Usagef("%s", wrong)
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
		return "", session.Usagef("invalid listen address %q: use PORT or HOST:PORT", text)
	}
	host = cmp.Or(host, "127.0.0.1")
	return net.JoinHostPort(host, port), nil
}

// forwarder forwards connections to one target through one node at a time.
type forwarder struct {
	c       *command
	cluster *httpclient.Client
	entries []*httpclient.Client // one per address
	carrier *mux.Client[*httpclient.Client]
	target  string
	path    []string // of the child or global name
	port    string   // empty for the port in the spec
	wait    time.Duration
	drain   time.Duration

	preferred atomic.Int32 // index of the entry that last worked

	mu         sync.Mutex
	reportedAt time.Time // last error printed
}

// run accepts connections until ctx is done.
func (f *forwarder) run(ctx context.Context, listen string) (err error) {
	if f.wait <= 0 || f.wait > httpclient.MaxTimeout {
		return session.Usagef("--timeout %s: must be positive and at most %s", f.wait, httpclient.MaxTimeout)
	}
	if f.drain < 0 {
		return session.Usagef("--drain-timeout %s: must not be negative", f.drain)
	}
	if f.cluster, err = f.c.HTTP(); err != nil {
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
	stop, cancel := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer cancel()
	context.AfterFunc(stop, cancel) // a second signal ends the process
	if err := f.checkTarget(stop); err != nil {
		return err
	}
	if f.c.JSON() {
		err = json.NewEncoder(f.c.Out).Encode(map[string]string{"listen": l.Addr().String(), "target": f.target})
	} else {
		_, err = fmt.Fprintf(f.c.Out, "%s forwards to %s\n", l.Addr(), f.target)
	}
	if err != nil {
		return err
	}
	f.serve(stop, l.(*net.TCPListener))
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
	if session.ProblemCode(err) == supervisor.CodeNameNotFound { // it may be the NAME of "supnode run"
		name := f.path[len(f.path)-1]
		if only, failed := lookup.OnlyChild(ctx, f.c.Session, name, true); failed == nil {
			// Only a hint: a global name that is briefly unassigned must not resolve to another child.
			return fmt.Errorf("%w; did you mean %s/%s?", err, name, only)
		}
	}
	if last := len(f.path) - 1; session.ProblemCode(err) == supervisor.CodeChildNotFound &&
		get(append(f.path[:last:last], f.path[last]+".1")...) == nil && child.ReplicaOf != "" {
		err = nil
	}
	path, _, _ := strings.Cut(f.target, ":")
	switch k, _ := supervisor.Name(path).Parent(); {
	case session.IsChildNotFound(err) && lookup.IsEmptySet(ctx, f.c.Session, k): // it may be scaled up later
	case err == nil && child.Type == supervisor.TypeSupervisor:
		return session.Usagef("%s is a supervisor: specify one of its children; see supnode ps %[1]s", path)
	case err == nil && child.ID != "" && !child.HasPort() && f.port == "":
		return session.Usagef("%s has no port in its spec: use %[1]s:PORT", f.target)
	case session.ProblemCode(err) != "" && !httpclient.Passing(err):
		return err
	}
	return nil
}

// serve accepts connections until stop is done, and then lets the open ones finish.
func (f *forwarder) serve(stop context.Context, l *net.TCPListener) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(stop))
	defer cancel()
	defer context.AfterFunc(stop, func() {
		poll.Sleep(ctx, f.drain)
		cancel()
	})()
	f.entries = f.cluster.PerAddress()
	f.carrier = mux.NewClient(ctx, func(ctx context.Context, entry *httpclient.Client) (io.ReadWriteCloser, error) {
		return f.upgrade(ctx, entry)
	})
	defer f.carrier.Close()
	listener := mux.Listener{
		Slots:   mux.NewBudget(min(mux.MaxStreams, rpc.MaxFiles()/10*9)).NewShare(),
		Timeout: f.wait,
		Connect: func(ctx context.Context, _ net.Conn) (mux.Upstream, error) { return f.connect(ctx) },
		Report:  f.report,
	}
	listener.Serve(ctx, stop, l)
	f.carrier.Flush(ctx)
}

// connect returns the first connection that any entry establishes before ctx is done.
func (f *forwarder) connect(ctx context.Context) (mux.Upstream, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var failure atomic.Pointer[error] // the latest, but a node's refusal says more than a network error
	first := int(f.preferred.Load())
	winner, upstream := mux.Race(ctx, len(f.entries), forwardFailover, func(ctx context.Context, i int, next func()) mux.Upstream {
		for ; ctx.Err() == nil; poll.Sleep(ctx, forwardRetry) {
			upstream, err := f.dial(ctx, f.entries[(first+i)%len(f.entries)])
			if err == nil {
				return upstream
			}
			if last := failure.Load(); ctx.Err() == nil &&
				(last == nil || session.ProblemCode(err) != "" || session.ProblemCode(*last) == "") {
				failure.Store(&err)
			}
			switch session.ProblemCode(err) {
			case supervisor.CodeForbidden, supervisor.CodeUnauthorized, supervisor.CodeInvalidSpec, supervisor.CodeOlderNodes:
				cancel()
			default:
				next() // this node may be down, cut off, full or shutting down
			}
		}
		return nil
	})
	if upstream != nil {
		f.preferred.CompareAndSwap(int32(first), int32((first+winner)%len(f.entries)))
		return upstream, nil
	}
	if err := failure.Load(); err != nil {
		return nil, *err
	}
	return nil, fmt.Errorf("no response within %s", f.wait)
}

func (f *forwarder) dial(ctx context.Context, entry *httpclient.Client) (mux.Upstream, error) {
	stream, err := f.carrier.Open(ctx, entry, nil)
	return func(ctx context.Context, conn net.Conn) { mux.Pipe(ctx, conn, stream) }, err
}

func (f *forwarder) upgrade(ctx context.Context, entry *httpclient.Client) (io.ReadWriteCloser, error) {
	query := url.Values{"timeout": {(f.wait / 2).String()}}
	if f.port != "" {
		query.Set("port", f.port)
	}
	path := slices.Concat(f.path, []string{"connect"})
	return entry.Connect(ctx, httpclient.Request{Method: http.MethodPost, Path: path, Query: query, Light: true}, mux.Protocol)
}

// report prints at most one error per second.
func (f *forwarder) report(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.reportedAt) >= time.Second {
		f.reportedAt = time.Now()
		fmt.Fprintf(f.c.Err, "supnode: cannot connect to %s: %s\n", f.target, eventline.Printable(err.Error()))
	}
}
