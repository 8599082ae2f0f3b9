package volumes

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/feature"
	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// watchInterval is how often the leader looks for nodes that have registered.
	watchInterval = time.Second
	// watchRetry is the pause after a survey that has left something open.
	watchRetry = 10 * time.Second
)

// Watch surveys the copies whenever a node that runs commands has registered, until ctx is done. A node that
// returns thus retires its replaced copies, and a rebuilt cluster remembers a volume even if its node then goes down.
func (l *Leader) Watch(ctx context.Context, log hclog.Logger) {
	var surveyed []fsm.Node
	var retry time.Time
	for poll.Sleep(ctx, watchInterval) {
		var live []fsm.Node
		l.Cluster.View(func(s *fsm.State) {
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
			log.Warn("a volume is blocked", "reason", blocked[i])
		}
	}
}

// reconcile binds each name that has no record to its only copy. It returns the reasons why volumes need an
// operator, and whether another survey of the same nodes could do no more.
func (l *Leader) reconcile(ctx context.Context) (blocked []string, settled bool) {
	c, err := l.survey(ctx, "")
	if err != nil {
		return nil, false
	}
	settled = len(c.silent)+len(c.failures) == 0
	var adopted []fsm.Volume
	l.Cluster.View(func(s *fsm.State) {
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
		ok, _ := l.Cluster.Propose(ctx, fsm.Command{BindVolume: &fsm.BindVolume{Volume: v}}) // a start adopts it otherwise
		settled = settled && ok
	}
	return blocked, settled
}
