package fsm

import sup "github.com/supnode/supnode/supervisor"

// In a restart in place, a node executes a new binary while it keeps its session and its commands.

// NodeRestart is the latest restart in place of a session. Records are immutable.
type NodeRestart struct {
	Attempt  uint64            `cbor:"1,keyasint"`
	Status   sup.RestartStatus `cbor:"2,keyasint"`
	Version  string            `cbor:"3,keyasint,omitempty"`
	Failure  string            `cbor:"4,keyasint,omitempty"`
	Guardian int               `cbor:"5,keyasint,omitempty"`
}

func (r *NodeRestart) unfinished() bool { return r != nil && !r.Status.Finished() }

func (r NodeRestart) with(status sup.RestartStatus, failure string) *NodeRestart {
	r.Status, r.Failure = status, failure
	return &r
}

// Restarting reports whether the node is restarting in place, and so receives no new children.
func (n *Node) Restarting() bool { return n.Restart.unfinished() && n.Live() && !n.Leaving() }

// RestartInfo returns the public view of the session's latest restart in place, or nil.
func (n *Node) RestartInfo() *sup.NodeRestart {
	r := n.Restart
	switch {
	case r == nil:
		return nil
	case r.unfinished() && (n.Leaving() || n.Status == MemberLeft):
		r = r.with(sup.RestartFailed, "the node was shut down")
	case r.unfinished() && !n.Live():
		r = r.with(sup.RestartFailed, "the node went down")
	}
	return &sup.NodeRestart{Attempt: r.Attempt, Status: r.Status, Version: r.Version, Reason: r.Failure, GuardianVersion: r.Guardian}
}
