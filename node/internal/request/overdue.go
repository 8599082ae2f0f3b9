package request

import (
	"fmt"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/internal/stream/mux"
	sup "github.com/supnode/supnode/supervisor"
)

// overdueAfter is how long a stop may exceed its shutdown timeout before waiting requests fail with
// stop_pending (S14).
const overdueAfter = 5 * time.Second

// HangDetector detects a stop or init that takes longer than the child's spec allows.
type HangDetector struct {
	key   sup.Key
	inc   sup.Incarnation
	busy  int  // children of the same supervisor that are starting or stopping
	kill  bool // a request has asked to kill the child at once
	since time.Time
}

// Overdue returns a stop_pending problem if cmd waits for a child that hangs while stopping (S14)
// or in a canceled init (S14a).
func (d *HangDetector) Overdue(s *fsm.State, cmd fsm.Command, now time.Time) *sup.Problem {
	if cmd.ApplyManifest != nil || cmd.Rollback != nil || cmd.RollingRestart != nil {
		if p := s.PeerProblem(cmd.Concerns().Supervisor); p != nil {
			return p
		}
	}
	c := blockingChild(s, cmd)
	if c != nil && (c.Phase == fsm.Stopping || cmd.ApplyManifest != nil || cmd.Rollback != nil || cmd.RollingRestart != nil) {
		if p := waitsForNode(s, c); p != nil {
			return p
		}
	}
	if c == nil || c.Phase != fsm.Stopping && !(c.Phase == fsm.Placed && c.Hanging) {
		*d = HangDetector{}
		return nil
	}
	// Siblings that finish are progress: this child's turn may still come. A request to kill the child
	// shortens the limit, so the time before that request must not count.
	if busy := s.Busy(c.Key.Supervisor); d.key != c.Key || d.inc != c.Inc || busy < d.busy || d.kill != c.Now {
		*d = HangDetector{key: c.Key, inc: c.Inc, busy: busy, kill: c.Now, since: now}
	}
	limit := overdueAfter
	text := fmt.Sprintf("the init of child %s on node %s has not returned after its init_timeout "+
		"of %s; the child cannot be replaced until it does",
		c.Key, c.Node, c.InitTimeout())
	if c.Phase == fsm.Stopping {
		if c.StopTimeout() == sup.Infinity {
			return nil
		}
		limit += longestStop(c)
		text = fmt.Sprintf("child %s on node %s has not stopped within %s, even after it was killed; still waiting for it to exit",
			c.Key, c.Node, limit)
	}
	if now.Sub(d.since) < limit {
		return nil
	}
	return &sup.Problem{Code: sup.CodeStopPending, Supervisor: c.Key.Supervisor, Child: c.Key.Child, Node: c.Node, Detail: text}
}

// longestStop returns how long the node may take to stop c before it has killed everything.
func longestStop(c *fsm.Child) time.Duration {
	longest := c.StopTimeout().Std()
	if c.Spec.Route != nil && c.StopTimeout() == sup.DefaultShutdownTimeout {
		longest += mux.RequestDrain
	}
	if c.Spec.Route != nil {
		longest += mux.WebSocketDrain
	}
	if c.Spec.Behavior == sup.ExecBehavior {
		if args, _ := sup.ParseExecArgs(c.Spec.SpawnArgs()); args.Image != "" { // admission has validated them
			longest += podman.ContainerTimeout
		}
	}
	return longest
}

// waitsForNode returns a stop_pending problem if c holds up a request because its node is down (K7),
// unless its replace_after is about to expire.
func waitsForNode(s *fsm.State, c *fsm.Child) *sup.Problem {
	if !c.Disconnected() {
		return nil
	}
	when := "the node reconnects"
	if at, expires := c.ReplaceAt(); expires {
		if time.Duration(at-s.Clock()) < overdueAfter {
			return nil
		}
		when += " or replace_after expires"
	}
	p := &sup.Problem{Code: sup.CodeStopPending, Supervisor: c.Key.Supervisor, Child: c.Key.Child, Node: c.Node,
		Detail: fmt.Sprintf("child %s may still be running on node %s, which is down; the request is committed and "+
			"continues when %s. If the host is dead, run `supnode nodes release %s`", c.Key, c.Node, when, c.Node)}
	if held := s.HeldReplica(c.Key.Supervisor); held != nil {
		p.Detail += fmt.Sprintf(
			". Until then %s is left running, because no other replica would serve (--force accepts the outage)",
			held.Key)
	}
	return p
}

// Target returns the key that cmd acts on. For a template child, the generated ID is available only
// while the request is pending.
func Target(s *fsm.State, cmd fsm.Command) sup.Key {
	k := cmd.Concerns()
	if start := cmd.StartChild; start != nil && start.Spec == nil {
		k.Child = s.Awaits(k.Supervisor, cmd.Request.Key)
	}
	return k
}

// blockingChild returns the starting or stopping child that cmd waits for, or nil.
func blockingChild(s *fsm.State, cmd fsm.Command) *fsm.Child {
	k := Target(s, cmd)
	if c := s.Child(k); c != nil && (c.Phase == fsm.Stopping || c.Phase == fsm.Placed) {
		return s.Within(c)
	}
	return s.Obstacle(k.Supervisor)
}
