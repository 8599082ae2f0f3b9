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
	sup "github.com/supnode/supnode/supervisor"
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
	// rebootTime is how long a node that has left is expected back with the same problems.
	rebootTime = 5 * time.Minute
)

// watcher holds what one server remembers between its checks.
type watcher struct {
	*Service
	tracker               tracker
	record                []byte // of the posted problems, as this server last read or wrote it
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
			w.deleteRecord(ctx, server)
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
	server.View(func(state *fsm.State) {
		for range state.Nodes() {
			nodes++
		}
	})
	leads, healthy := server.IsLeader(), false
	if leads {
		call, cancel := context.WithTimeout(ctx, checkTimeout)
		listed, err := w.host.Problems(call)
		cancel()
		if err != nil || !server.IsLeader() { // the list may be incomplete
			return nodes
		}
		w.loadRecord(server)
		w.tracker.see(time.Now(), listed, silentNodes(server, listed))
		healthy = !slices.ContainsFunc(listed, func(p service.Problem) bool { return p.Severity == health.Critical })
	} else {
		w.checkAsFollower()
	}

	if !leads || to.Heartbeat == "" {
		w.heartbeatErr = nil
	} else if now := time.Now(); healthy && !now.Before(w.nextBeat) {
		if w.heartbeatErr = w.call(ctx, http.MethodGet, to.Heartbeat, nil); w.heartbeatErr == nil {
			w.nextBeat = now.Add(heartbeatInterval - checkInterval/2) // the nearest check
		}
	}
	w.postChanges(ctx, to.Webhook)
	if leads {
		w.saveRecord(ctx, server)
	}
	return nodes
}

// checkAsFollower tracks only whether this server has a leader, and leaves all other problems to that leader.
func (w *watcher) checkAsFollower() {
	w.record = nil
	w.tracker.keepOnly(w.isOwn)
	var found []service.Problem
	if w.leader() == "" {
		p := health.Problem{Node: w.host.Peers.Name, Detail: "it has no leader, so nothing can start or change"}
		found = append(found, health.NoLeader.Complete(p))
	}
	w.tracker.see(time.Now(), found, nil)
}

// isOwn reports whether this server posts a problem even while it does not lead.
func (w *watcher) isOwn(k subject) bool {
	return k.Kind == health.NoLeader.Name && k.Node == w.host.Peers.Name
}

// postChanges posts the changes that are due. If that fails, the next check retries.
func (w *watcher) postChanges(ctx context.Context, webhook string) {
	w.postErr = nil
	if webhook == "" {
		w.tracker = tracker{} // a webhook that is set later must be told of the current problems
		return
	}
	if changes := w.tracker.changes(time.Now()); len(changes) > 0 {
		m := w.compose(changes)
		w.postErr = w.post(ctx, webhook, m)
		if w.postErr == nil {
			w.tracker.markPosted(time.Now(), m.Problems)
		}
	}
}

// silentNodes returns the nodes that may be unable to list their problems, so that those have not ended.
func silentNodes(server service.Server, listed []service.Problem) map[sup.NodeName]bool {
	silent, agentsOff := map[sup.NodeName]bool{}, false
	for _, p := range listed {
		if silences(p.Kind) {
			silent[p.Node] = true
		}
		agentsOff = agentsOff || p.Kind == health.AgentsOff.Name
	}
	server.View(func(state *fsm.State) {
		for n := range state.Nodes() {
			rebooting := time.Since(time.Unix(0, n.Since)) < rebootTime
			if n.Status == fsm.MemberLeft && (rebooting || agentsOff && !n.Drained) {
				silent[n.Name] = true
			}
		}
	})
	return silent
}
