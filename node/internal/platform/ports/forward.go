package ports

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"

	"github.com/supnode/supnode/internal/stream/mux"
	"github.com/supnode/supnode/node/internal/guardian"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/platform/proxy"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// methodForward is like methodConnect, but its tunnel is a carrier of package mux, and the command
// is dialed for each stream.
const methodForward = "forward"

// maxForwarded leaves file descriptors for the admin address, the node port and commands.
func maxForwarded() int { return min(mux.MaxStreams, rpc.MaxFiles()/20*11) }

// Forward serves a carrier of package mux, balancing its connections over the endpoints of t.
func (s *Service) Forward(ctx context.Context, t Target, carrier net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer s.tunnels.track(cancel)()
	remote := mux.NewClient(ctx, func(ctx context.Context, e endpoint) (io.ReadWriteCloser, error) {
		return s.openTunnel(ctx, methodForward, e)
	})
	defer remote.Close()
	r := newResolver(s.cluster, s.peers.Port.Timeout, t, remote.Ready)
	defer remote.Flush(ctx)
	s.serveCarrier(ctx, carrier, func(ctx context.Context, _ func(any) error) (mux.Upstream, error) {
		return firstEndpoint(ctx, r, func(ctx context.Context, e endpoint) (mux.Upstream, error) {
			if e.node == s.peers.Name {
				return s.piped(s.dialCommand(ctx, (*guardian.Runner).Dial, e.connectRequest))
			}
			return s.dialRemote(ctx, remote, e)
		})
	})
}

// firstEndpoint returns the result of the first dial that succeeds, or the last error.
func firstEndpoint[T any](ctx context.Context, r *resolver, dial func(context.Context, endpoint) (T, error)) (result T, err error) {
	endpoints, err := r.endpoints(ctx)
	for len(endpoints) > 0 {
		e := endpoints[0]
		endpoints = endpoints[1:]
		timeout := callTimeout
		if slices.ContainsFunc(endpoints, func(other endpoint) bool { return other.node != e.node }) {
			timeout = proxy.FailoverTimeout
		}
		attempt, cancel := context.WithTimeout(ctx, r.timeout(timeout))
		result, err = dial(attempt, e)
		cancel()
		if err == nil || ctx.Err() != nil {
			break
		}
		if codeOf(err) == sup.CodeNodeUnreachable {
			r.penalize(e.node)
			endpoints = slices.DeleteFunc(endpoints, func(other endpoint) bool { return other.node == e.node })
		}
	}
	if err != nil {
		r.distrust()
	}
	return result, err
}

func (s *Service) dialRemote(ctx context.Context, remote *mux.Client[endpoint], e endpoint) (mux.Upstream, error) {
	conn, err := remote.Open(ctx, e, nil)
	refusal, refused := errors.AsType[*mux.Refusal](err)
	switch {
	case refused:
		return nil, proxy.ProblemOf(refusal)
	case err != nil:
		return nil, peers.ChildCallError(e.Key, e.node, err)
	}
	return s.piped(conn, nil)
}

func (s *Service) piped(conn net.Conn, err error) (mux.Upstream, error) {
	return func(ctx context.Context, client net.Conn) { s.tunnels.traffic.Pipe(ctx, client, conn, nil) }, err
}

// serveCarrier serves a carrier within the node's limit on forwarded connections.
func (s *Service) serveCarrier(
	ctx context.Context, carrier net.Conn, dial func(ctx context.Context, read func(any) error) (mux.Upstream, error),
) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer s.tunnels.track(cancel)()
	s.logTunnelError(mux.Serve(ctx, carrier, func(ctx context.Context, read func(any) error) (mux.Upstream, *mux.Refusal) {
		if s.draining.Load() || s.paused.Load() {
			return nil, proxy.RefusalOf(s.life.ClosingErr())
		}
		upstream, err := s.limited(func() (mux.Upstream, error) { return dial(ctx, read) })
		if err != nil {
			return nil, proxy.RefusalOf(err)
		}
		return upstream, nil
	}))
}

// limited counts the connection that dial establishes towards the node's limit.
func (s *Service) limited(dial func() (mux.Upstream, error)) (mux.Upstream, error) {
	select {
	case s.forwarded <- struct{}{}:
	default:
		return nil, &sup.Problem{Code: sup.CodeBusy,
			Detail: fmt.Sprintf("node %s has reached its limit of %d forwarded connections", s.peers.Name, cap(s.forwarded))}
	}
	upstream, err := dial()
	if err != nil {
		<-s.forwarded
		return nil, err
	}
	return func(ctx context.Context, client net.Conn) {
		upstream(ctx, client)
		<-s.forwarded
	}, nil
}

// Drain closes the published ports and refuses new forwarded connections, which sends clients to
// another node. It then waits until the open ones have closed or become idle, or ctx is done.
func (s *Service) Drain(ctx context.Context) {
	s.draining.Store(true)
	s.stopAccepting()
	var published sync.WaitGroup
	defer published.Wait()
	if p := s.publisher.Load(); p != nil {
		published.Go(func() { p.Proxy.Drain(ctx) })
	}
	if s.tunnels.active() {
		s.tunnels.traffic.Drain(ctx, func() bool { return len(s.forwarded) > 0 && !s.life.IsClosing() })
	}
}
