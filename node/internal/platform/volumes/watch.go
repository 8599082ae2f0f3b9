package volumes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// watchInterval is how often the leader looks for nodes that have registered.
	watchInterval = time.Second
	// watchRetry is the pause after a survey that has left something open.
	watchRetry = 10 * time.Second
)

// watch surveys the copies whenever a node that runs commands has registered, until ctx is done. A node that
// returns thus retires its replaced copies, and a rebuilt cluster remembers a volume even if its node then goes down.
func (l leader) watch(ctx context.Context) {
	var surveyed []fsm.Node
	var retry time.Time
	for poll.Next(ctx, watchInterval) {
		var live []fsm.Node
		l.server.View(func(s *fsm.State) {
			for n := range s.Nodes() {
				if n.Live() && slices.Contains(n.Behaviors, sup.ExecBehavior) && feature.Volumes.In(s.Version()) {
					live = append(live, fsm.Node{Name: n.Name, Session: n.Session})
				}
			}
		})
		changed := !slices.EqualFunc(live, surveyed, func(a, b fsm.Node) bool { return a.Name == b.Name && a.Session == b.Session })
		if !changed && (retry.IsZero() || time.Now().Before(retry)) {
			continue
		}
		blocked, settled := l.reconcile(ctx)
		surveyed, retry = live, time.Time{}
		if !settled {
			retry = time.Now().Add(watchRetry)
		}
		for i := 0; changed && i < len(blocked); i++ {
			l.log.Warn("a volume is blocked", "reason", blocked[i])
		}
	}
}

// reconcile binds each name that has no record to its only copy. It returns the reasons why volumes need an
// operator, and whether another survey of the same nodes could do no more.
func (l leader) reconcile(ctx context.Context) (blocked []string, settled bool) {
	c, err := l.survey(ctx, surveyRequest{})
	if err != nil {
		return nil, false
	}
	settled = len(c.silent)+len(c.failures) == 0
	var adopted []fsm.Volume
	l.server.View(func(s *fsm.State) {
		complete := c.blindSpot(s) == ""
		for k := range c.copies {
			v := s.Volume(k)
			switch why, found := c.ambiguity(v), c.candidates(v); {
			case why != "":
				blocked = append(blocked, why)
			case v.Version > 0 || len(found) == 0 || checkKey(k) != nil:
			case complete:
				adopted = append(adopted, fsm.Volume{Key: k, Node: found[0].Node, Copy: found[0].ID})
			default:
				settled = false
			}
		}
	})
	for _, v := range adopted {
		// a start adopts it otherwise
		ok, _ := l.server.Propose(ctx, service.Proposal{Command: fsm.Command{BindVolume: &fsm.BindVolume{Volume: v}}})
		settled = settled && ok
	}
	return blocked, settled
}

// blockedVolumes finds the volumes whose users could not start, even if they are still running.
func (s *Service) blockedVolumes(ctx context.Context) (found []service.Problem) {
	server, bound := s.host.Server(), false
	if server != nil && server.IsLeader() {
		server.View(func(state *fsm.State) { bound = len(state.Volumes("")) > 0 })
	}
	if !bound { // the user of an unbound volume is not running, and gives the reason itself
		return nil
	}
	list, _ := leader{s, server}.listVolumes(ctx, listRequest{}) // a node that does not answer in time is reported as unreachable
	for _, v := range list {
		if name := fmt.Sprintf("volume %s/%s", v.Supervisor, v.Name); v.Problem != "" && len(v.Users) > 0 {
			p := service.WorkloadProblem(v.Supervisor, "%s: %s", name, strings.Replace(v.Problem, name, "it", 1))
			found = append(found, p.About(fmt.Sprintf("%s/%s", v.Supervisor, v.Name)))
		}
	}
	return found
}
