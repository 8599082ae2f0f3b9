package routing

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/supnode/supnode/lease"
	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// connectTimeout bounds the attempt to reach one server.
	connectTimeout = 250 * time.Millisecond
	// headStart is how long only the presumed leader is dialed. A silent host must not delay the
	// search, whose duration is part of the lease budget (D in L5).
	headStart = 25 * time.Millisecond
	// rejectionBackoff is the minimum wait after the servers reject this node, so that many nodes
	// with expired certificates cannot overload them with handshakes.
	rejectionBackoff = 500 * time.Millisecond
)

// Connect implements agent.Connector. It dials the presumed leader and, after headStart, all other
// servers. Only the leader accepts the stream.
func (r *Router) Connect(search context.Context) (agent.Conn, error) {
	ctx, cancel := context.WithTimeout(search, connectTimeout)
	var dials sync.WaitGroup
	defer dials.Wait()
	defer cancel()
	type result struct {
		at   peers.Server
		conn *rpc.SyncConn
		err  error
	}
	results := make(chan result)
	hint, others := r.LeaderName(), r.candidates()
	dial := func(s peers.Server) {
		dials.Go(func() {
			conn, err := r.peers.Port.DialSync(ctx, s.Addr, s.Name)
			if s.Name == hint && errors.Is(err, syscall.ECONNREFUSED) {
				r.node.Suspect(s.Name)
			}
			if other := (*rpc.NotLeader)(nil); errors.As(err, &other) && other.Addr != "" {
				r.peers.Book.AddHint(other.Leader, other.Addr) // tried on the next attempt
			}
			select {
			case results <- result{s, conn, err}:
			case <-ctx.Done():
				if conn != nil {
					conn.Close() // another one was faster
				}
			}
		})
	}
	wait, open := time.Duration(0), 0
	if i := slices.IndexFunc(others, func(s peers.Server) bool { return s.Name == hint }); i >= 0 {
		dial(others[i])
		others = slices.Delete(others, i, i+1)
		wait, open = headStart, 1
	}
	next := time.NewTimer(wait)
	defer next.Stop()
	var errs []error
	for {
		select {
		case <-next.C:
			for _, s := range others {
				dial(s)
			}
			open += len(others)
			others = nil
		case res := <-results:
			if res.err == nil {
				r.guarded.Store(res.conn.Guarded())
				if res.at.Name != r.peers.Name {
					r.peers.Book.MarkReachable(res.at.Name, res.at.Addr)
				}
				r.streamLeader.Store(&res.at.Name)
				return agentConn{res.conn, r.node}, nil
			}
			errs = append(errs, res.err)
			open--
			next.Reset(0)
		case <-ctx.Done():
			r.streamLeader.Store(nil)
			return nil, errors.Join(append(errs, ctx.Err())...)
		}
		if open == 0 && len(others) == 0 {
			r.streamLeader.Store(nil)
			err := errors.Join(errs...)
			if rpc.TurnedAway(err) && !errors.As(err, new(*rpc.NotLeader)) {
				_ = r.life.Sleep(search, rejectionBackoff+rand.N(rejectionBackoff))
			}
			return nil, err
		}
	}
}

// candidates returns every address at which the leader might be found.
func (r *Router) candidates() (all []peers.Server) {
	for _, s := range r.peers.Book.All() {
		if s.Name == r.peers.Name {
			all = append(all, peers.Server{Name: s.Name, Addr: r.peers.Port.Addr().String()})
			continue
		}
		for _, addr := range r.peers.Book.Addrs(s.Name) {
			all = append(all, peers.Server{Name: s.Name, Addr: addr})
		}
	}
	return all
}

// agentConn is the agent's end of a sync stream.
type agentConn struct {
	*rpc.SyncConn
	node Node
}

func (c agentConn) Send(f lease.FromAgent) error { return c.SendFromAgent(f) }

func (c agentConn) Leader() sup.NodeName { return c.Peer() }

func (c agentConn) Recv() (lease.ToAgent, error) {
	f, err := c.RecvToAgent()
	if err != nil {
		c.node.Suspect(c.Peer())
	}
	return f, err
}
