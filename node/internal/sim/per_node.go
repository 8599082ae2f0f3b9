package sim

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	perNodeSupervisor sup.Name    = "hosts"
	perNodeSet        sup.ChildID = "exporter"
)

// perNode tracks the operator of a per-node set.
type perNode struct {
	version int
	epoch   int // of the log when a request last succeeded
	exists  bool
	uniform bool // the last apply succeeded, so every member must get its version
	done    bool
}

// operatePerNode deploys and restarts the set during the faults. Afterwards it applies only if the set
// may not exist, so the members must follow the nodes by themselves.
func (w *World) operatePerNode() {
	s, epoch := &w.perNode, w.raft.epoch
	s.exists = s.exists && s.epoch == epoch
	if s.done = w.calm && s.exists; s.done {
		return
	}
	c := fsm.Command{RollingRestart: &fsm.RollingRestart{Supervisor: perNodeSupervisor}}
	if !s.exists || w.percent(70) {
		s.version++
		c = fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: perNodeManifest(s.version)}}
	}
	newRequest(w.people[0], c, func(r fsm.Result, _ int64) {
		if c.ApplyManifest != nil {
			s.uniform = r.Problem == nil
		}
		if r.Problem == nil {
			s.exists, s.epoch = true, epoch
			w.stats.Rollouts++
		}
		w.after(w.upTo(2*second), tagClient, w.operatePerNode)
	}).send()
}

func perNodeManifest(version int) sup.Spec {
	spec, err := sup.Spec{Name: perNodeSupervisor, Children: []sup.ChildSpec{{
		ID: perNodeSet, PerNode: true, Behavior: behaviorCommand, ShutdownTimeout: new(sup.Duration(200 * millisecond)),
		Args:    []json.RawMessage{[]byte(`{"command":"/exporter"}`), arg(version)},
		Backoff: &sup.Backoff{Initial: sup.Duration(50 * millisecond), Max: sup.Duration(second)},
	}}, Intensity: &sup.Intensity{MaxRestarts: 10_000}}.Prepared()
	if err != nil {
		panic(err)
	}
	return spec
}

// checkMember runs when a process starts.
func (w *World) checkMember(l *life) {
	if l.key.Supervisor == perNodeSupervisor && l.key.Child != perNodeSet.MemberOn(l.h.name) {
		w.fail("per_node", "%s runs on %s", l.key, l.h.name)
	}
}

// unsettledMembers describes a host that does not run exactly its own, current member, or returns "".
func (w *World) unsettledMembers() string {
	s := &w.perNode
	switch {
	case !w.plan.PerNode:
		return ""
	case !s.done:
		return "the per-node set is being deployed"
	}
	for _, h := range w.hosts {
		members := slices.DeleteFunc(slices.Clone(h.lives), func(l *life) bool { return l.key.Supervisor != perNodeSupervisor })
		switch {
		case h.gone:
		case len(members) != 1:
			return fmt.Sprintf("%s runs %d members of the per-node set", h.name, len(members))
		case s.uniform && string(members[0].args[1]) != string(arg(s.version)):
			return fmt.Sprintf("%s has version %s, want %d", members[0].key, members[0].args[1], s.version)
		}
	}
	return ""
}

// expandOnce replaces a per-node set with a pinned child for each node that is live now.
func expandOnce(s *fsm.State, e fsm.Entry) {
	for _, c := range e.Commands {
		if c.ApplyManifest == nil || c.ApplyManifest.Spec.Name != perNodeSupervisor {
			continue
		}
		spec := &c.ApplyManifest.Spec
		member := spec.Children[0]
		spec.Children = nil
		for n := range s.Nodes() {
			if n.Live() {
				member.ID, member.PerNode, member.Selector = perNodeSet.MemberOn(n.Name), false, sup.OnNode(n.Name)
				spec.Children = append(spec.Children, member)
			}
		}
	}
}
