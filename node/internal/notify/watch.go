package notify

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/service"
)

const (
	// checkInterval is the pause between two checks. A check calls every node, so a large cluster adds
	// intervalPerNode for each.
	checkInterval   = 10 * time.Second
	intervalPerNode = 100 * time.Millisecond
	checkTimeout    = 10 * time.Second
	// heartbeatInterval leaves room for a slow check and a retry within a monitor's period of one minute. Uptime
	// Kuma allows only one second more.
	heartbeatInterval = 30 * time.Second
	// maxPause keeps the heartbeat of the largest cluster within that period.
	maxPause = 40 * time.Second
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
			nodes := w.check(ctx, server, to)
			pause = min(checkInterval+time.Duration(nodes)*intervalPerNode, maxPause)
		}
		var failures []string
		if w.postErr != nil {
			failures = append(failures, fmt.Sprintf("cannot post to the webhook: %v", w.postErr))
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
		p := health.Problem{Node: w.host.Peers.Name, Detail: "it has no leader, so nothing can start or change"}
		w.tracker.see(time.Now(), []health.Problem{health.NoLeader.Complete(p)}, partialView)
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
		healthy = leads && !slices.ContainsFunc(listed, func(p service.Problem) bool { return p.Severity == health.Critical })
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
		m := w.compose(changes)
		changes, w.postErr = m.Problems, w.post(ctx, to.Webhook, m)
	}
	if w.postErr == nil { // otherwise the next check retries
		w.tracker.posted(changes)
	}
	return nodes
}
