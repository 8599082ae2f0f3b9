package exec

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/stream/console"
	"github.com/supnode/supnode/internal/stream/tunnel"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// methodExec prepares a console at the node where a command runs: execRequest → a ticket for a tunnel,
// which becomes the carrier.
const methodExec = "exec"

const (
	// maxConsoles bounds the programs that clients run on a node.
	maxConsoles = 64
	// maxLoggedCommand bounds the logged length of a command, in characters.
	maxLoggedCommand = 1024
)

type execRequest struct {
	Key     sup.Key             `cbor:"1,keyasint"`
	Inc     sup.Incarnation     `cbor:"2,keyasint"`
	Program console.ExecRequest `cbor:"3,keyasint"`
	By      string              `cbor:"4,keyasint,omitempty"` // the name of the client's token
}

// ServeConsoles registers the RPC handler. If disabled, the node only passes consoles on to others.
func (s *Service) ServeConsoles(disabled bool) {
	s.noConsoles = disabled
	service.Handle(s.node, methodExec, service.StrictRole(sup.RoleOperator),
		func(_ context.Context, from sup.NodeName, q execRequest) (any, error) {
			if err := s.admitConsole(q); err != nil {
				return nil, err
			}
			return s.node.IssueTicket(from, func(carrier net.Conn) { s.serveConsole(context.Background(), carrier, from, q) })
		})
}

// A Console is a program that starts when its client is served. The caller must call Serve or Close.
type Console struct {
	service *Service
	request execRequest
	remote  net.Conn // nil if the command runs on this node
}

// OpenConsole prepares to run a program beside a command, or beside the first ready member of a set.
func (s *Service) OpenConsole(ctx context.Context, k sup.Key, program console.ExecRequest, by string) (*Console, error) {
	child, err := s.chooseChild(ctx, k)
	if err != nil {
		return nil, err
	}
	k, at := sup.Key{Supervisor: child.Supervisor, Child: child.ID}, child.Node
	q := execRequest{k, sup.IncarnationOf(child.Incarnation), program, by}
	if at == s.peers.Name {
		return &Console{s, q, nil}, s.admitConsole(q)
	}
	addr, err := s.cluster.NodeAddr(ctx, at)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, s.peers.Port.Timeout(callTimeout))
	defer cancel()
	var ticket string
	var remote net.Conn
	if err = s.peers.Port.Call(ctx, addr, at, methodExec, q, &ticket); err == nil {
		remote, err = s.peers.Port.DialTunnel(ctx, addr, at, ticket)
	}
	if err != nil {
		return nil, peers.ChildCallError(k, at, err)
	}
	return &Console{s, q, remote}, nil
}

func (s *Service) chooseChild(ctx context.Context, k sup.Key) (*sup.ChildInfo, error) {
	child, _, err := s.cluster.Child(ctx, k, "", false)
	if p, ok := errors.AsType[*sup.Problem](err); ok && p.Code == sup.CodeChildNotFound {
		if members, _ := s.cluster.Replicas(ctx, k, false); len(members) > 0 {
			ready := slices.IndexFunc(members, func(m sup.ChildInfo) bool { return m.Status == sup.StatusRunning && m.Unready == "" })
			placed := slices.IndexFunc(members, func(m sup.ChildInfo) bool { return m.Node != "" })
			if ready < 0 {
				ready = max(placed, 0)
			}
			child, err = &members[ready], nil
		}
	}
	switch {
	case err != nil:
		return nil, err
	case child.Behavior != sup.ExecBehavior:
		return nil, request.NotACommand(k, child.Behavior, "supports exec")
	case child.Node == "":
		return nil, request.NotRunning(k, fmt.Sprintf("has the status %s; use supnode run --from %s", child.Status, k))
	}
	return child, nil
}

func (s *Service) admitConsole(q execRequest) error {
	if location, problem := q.Program.Check(); problem != "" {
		return sup.InvalidSpec([]sup.FieldError{{Location: "body." + location, Message: problem}})
	}
	if at := s.peers.Name; s.noConsoles && !q.Program.Attach {
		return &sup.Problem{Code: sup.CodeForbidden, Node: at,
			Detail: fmt.Sprintf("child %s runs on node %s, which does not allow exec (exec.disable_console)", q.Key, at)}
	}
	return nil
}

// serveConsole runs a program on this node for a client of node from.
func (s *Service) serveConsole(ctx context.Context, carrier net.Conn, from sup.NodeName, q execRequest) {
	console.Serve(ctx, carrier, q.Program.Terminal, func(ctx context.Context, streams console.Streams) (int, error) {
		runner := s.runner.Load()
		if runner == nil {
			return 0, fmt.Errorf("node %s does not run commands", s.peers.Name)
		}
		if q.Program.Attach { // bounded by the number of commands, and audited as their start
			return 0, runner.Attach(ctx, q.Key, q.Inc, streams)
		}
		select {
		case s.consoles <- struct{}{}:
			defer func() { <-s.consoles }()
		default:
			return 0, fmt.Errorf("node %s has reached its limit of %d consoles", s.peers.Name, maxConsoles)
		}
		log, began := s.log.With("by", q.By, "via", from, "child", q.Key.String()), time.Now()
		command := fmt.Sprintf("%.*s", maxLoggedCommand, fmt.Sprintf("%q", q.Program.Command))
		log.Info("audit: exec started", "command", command, "terminal", streams.Terminal)
		status, err := runner.Exec(ctx, q.Key, q.Inc, q.Program, streams)
		if err != nil {
			log = log.With("error", err)
		}
		log.Info("audit: exec ended", "status", status, "duration", time.Since(began).Round(time.Millisecond))
		return status, err
	})
}

// Serve runs the program for client until either ends or ctx is done.
func (c *Console) Serve(ctx context.Context, client net.Conn) {
	if c.remote == nil {
		c.service.serveConsole(ctx, client, c.service.peers.Name, c.request)
		return
	}
	defer context.AfterFunc(ctx, func() { client.Close(); c.Close() })()
	tunnel.Join(c.remote, client)
}

// Close abandons a console that is not being served.
func (c *Console) Close() {
	if c.remote != nil {
		c.remote.Close()
	}
}
