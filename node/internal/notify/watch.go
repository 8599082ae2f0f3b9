package notify

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/service"
)

const (
	// checkInterval is the pause between two checks. A check calls every node, so a large cluster adds
	// intervalPerNode for each.
	checkInterval     = 10 * time.Second
	intervalPerNode   = 100 * time.Millisecond
	checkTimeout      = 10 * time.Second
	heartbeatInterval = time.Minute
)

// watcher holds what one server remembers between its checks.
type watcher struct {
	*Service
	tracker               tracker
	nextBeat              time.Time
	postErr, heartbeatErr error
}

// run checks for problems until ctx is done. It does nothing on an agent, or without targets.
func (s *Service) run(ctx context.Context) {
	w := &watcher{Service: s}
	for pause := checkInterval; poll.Sleep(ctx, pause); {
		var to Targets
		server := s.host.Server()
		if server != nil {
			to, _ = s.stored(server) // a missing key is the problem secrets_key
		}
		if to == (Targets{}) {
			w, pause = &watcher{Service: s}, checkInterval
		} else {
			pause = checkInterval + time.Duration(w.check(ctx, server, to))*intervalPerNode
		}
		var failures []string
		if w.postErr != nil {
			failures = append(failures, fmt.Sprintf("cannot post to the webhook: %v; check it, or run `supnode notify set`", w.postErr))
		}
		if w.heartbeatErr != nil {
			failures = append(failures, fmt.Sprintf("cannot request the heartbeat URL: %v", w.heartbeatErr))
		}
		s.failure.Store(&failures)
	}
}

// check updates the tracker, calls the targets that are due, and returns the number of nodes.
func (w *watcher) check(ctx context.Context, server service.Server, to Targets) (nodes int) {
	leads := server.IsLeader()
	server.View(func(state *fsm.State) {
		for range state.Nodes() {
			nodes++
		}
	})
	healthy := false
	switch {
	case !leads && w.leader() == "":
		w.tracker.see(time.Now(), []service.Problem{{Node: w.host.Peers.Name, Kind: "no_leader", Severity: service.Critical,
			Detail: "it has no leader, so nothing can start or change; a majority of the servers must be up and connected"}}, partialView)
	case leads || w.tracker.any():
		// A follower only waits for the end of the problems that it has posted itself.
		call, cancel := context.WithTimeout(ctx, checkTimeout)
		listed, err := w.host.Problems(call)
		if cancel(); err != nil {
			break
		}
		view := followerView
		if leads {
			view = leaderView
		}
		w.tracker.see(time.Now(), listed, view)
		healthy = leads && !slices.ContainsFunc(listed, func(p service.Problem) bool { return p.Severity == service.Critical })
	}

	if !leads || to.Heartbeat == "" {
		w.heartbeatErr = nil
	} else if now := time.Now(); healthy && !now.Before(w.nextBeat) {
		if w.heartbeatErr = w.call(ctx, http.MethodGet, to.Heartbeat, nil); w.heartbeatErr == nil {
			w.nextBeat = now.Add(heartbeatInterval - checkInterval/2) // the nearest check
		}
	}
	w.postErr = nil
	changes := w.tracker.changes()
	if len(changes) > 0 && to.Webhook != "" {
		w.postErr = w.post(ctx, to.Webhook, w.compose(changes))
	}
	if w.postErr == nil { // otherwise the next check retries
		w.tracker.posted(changes)
	}
	return nodes
}
