package ports

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// Many programs never listen on some of their published ports, so a start cannot simply wait for all of them. An
// update waits for those that work before it (S50b).

const (
	// listeningTimeout bounds the delay of an apply. A port that has not answered by then is not awaited.
	listeningTimeout = 3 * time.Second
	// maxListeningChecks bounds the ports that are checked at a time.
	maxListeningChecks = 16
	// maxCopiesChecked is the number of replicas that are tried for each port.
	maxCopiesChecked = 3
)

// NoteListening is a Prepare hook. It adds to an apply or a rollback the published ports on which the children that
// it replaces accept connections.
func (s *Service) NoteListening(ctx context.Context, server service.Server, req *service.Request) *sup.Problem {
	cmd := &req.Command
	if cmd.ApplyManifest == nil && cmd.Rollback == nil {
		return nil
	}
	var backends map[int][]fsm.Backend
	server.View(func(state *fsm.State) {
		if feature.SafeDeploys.In(state.Version()) && !req.Retry {
			backends = state.ReplacedBackends(*cmd)
		}
	})
	ports := s.listeningPorts(ctx, backends)
	if cmd.ApplyManifest != nil {
		cmd.ApplyManifest = new(*cmd.ApplyManifest)
		cmd.ApplyManifest.Listening = ports
	} else {
		cmd.Rollback = new(*cmd.Rollback)
		cmd.Rollback.Listening = ports
	}
	return nil
}

// listeningPorts returns, in order, the ports of which a backend accepts a connection.
func (s *Service) listeningPorts(ctx context.Context, backends map[int][]fsm.Backend) []int {
	ctx, cancel := context.WithTimeout(ctx, s.peers.Port.Timeout(listeningTimeout))
	defer cancel()
	ports := slices.Sorted(maps.Keys(backends))
	var checks sync.WaitGroup
	slots := make(chan struct{}, maxListeningChecks)
	for i, port := range ports {
		slots <- struct{}{}
		checks.Go(func() {
			defer func() { <-slots }()
			if !s.anyAccepts(ctx, backends[port]) {
				ports[i] = 0
			}
		})
	}
	checks.Wait()
	return slices.DeleteFunc(ports, func(port int) bool { return port == 0 })
}

// anyAccepts tries several backends at once, so that a silent node does not hide the others.
func (s *Service) anyAccepts(ctx context.Context, backends []fsm.Backend) bool {
	ctx, accepted := context.WithCancelCause(ctx)
	defer accepted(nil)
	var dials sync.WaitGroup
	for _, b := range backends[:min(len(backends), maxCopiesChecked)] {
		dials.Go(func() {
			if t, err := s.connect(ctx, endpoint{connectRequest{b.Key, b.Inc, b.Port}, b.Node}); err == nil {
				t.Close()
				accepted(errAccepted)
			}
		})
	}
	dials.Wait()
	return errors.Is(context.Cause(ctx), errAccepted)
}

var errAccepted = errors.New("another backend has accepted the connection")
