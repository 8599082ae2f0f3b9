package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/actorhost"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/host/diskspace"
	"github.com/supnode/supnode/node/internal/consensus/election"
	"github.com/supnode/supnode/node/internal/service"
)

// ownProblemKinds lists the kinds of problems that belong to no service.
func (n *Node) ownProblemKinds() []service.ProblemKind {
	return []service.ProblemKind{
		service.LocalProblem(health.DiskFull, n.fullDisk),
		service.LocalProblem(health.DiskLow, n.lowDisks),
		{Kind: health.Certificate, Find: n.expiringCertificates},
		service.LocalProblem(health.Guardian, n.guardianFault),
		service.LocalProblem(health.SharedTemp, n.sharedTemp),
		service.LocalProblem(health.NodeCrashed, n.recentCrash),
		service.LocalProblem(health.ApplyPanics, n.poisonedLog),
		service.LocalProblem(health.Keeper, func() []string { return errorText(n.keeper.Failure()) }),
		service.LocalProblem(health.MemoryLow, n.lowMemory),
		service.LocalProblem(health.Network, func() []string { return []string{n.networkWarning()} }),
		n.serverProblem(health.Clocks, (*server).clockDisagreement),
		{Kind: health.ClockSkew, Scope: service.Cluster, Find: n.wrongClocks},
		service.LocalProblem(health.NoLeader, n.missingLeader),
		service.LocalProblem(health.LogsLost, n.blockedLogs),
		{Kind: health.PortClosed, Scope: service.Cluster, Find: n.connectionFaults(election.PortClosed)},
		{Kind: health.CannotDial, Scope: service.Cluster, Find: n.connectionFaults(election.CannotDial)},
		{Kind: health.LinkBlocked, Scope: service.Cluster, Find: n.connectionFaults(election.LinkBlocked)},
		{Kind: health.ChildHanging, Find: n.hangingChildren},
		{Kind: health.TaskFailing, Find: func(context.Context) []service.Problem { return n.failures.Problems(time.Now()) }},
		n.serverProblem(health.ReplicasDiverged, (*server).divergence),
		n.serverProblem(health.SnapshotInvalid, (*server).invalidSnapshot),
		n.serverProblem(health.RaftLogMissing, (*server).missingLog),
		n.serverProblem(health.DiskStalled, func(s *server) string { return s.stalledWrite(stalledAfter) }),
		n.serverProblem(health.DiskCorrupt, (*server).recentCorruption),
	}
}

func (n *Node) fullDisk() []string {
	if cause := n.suspension.Load(); cause != nil {
		return []string{fmt.Sprintf("its server is suspended, and resumes by itself once there is room: %v", *cause)}
	}
	if s := n.server(); s != nil && s.lackOfRoom() != "" {
		return []string{s.lackOfRoom()}
	}
	return errorText(diskspace.CheckStart(n.cfg.DataDir, 0))
}

func (n *Node) lowDisks() (found []string) {
	if diskspace.CheckStart(n.cfg.DataDir, 0) == nil { // otherwise it is full
		found = errorText(diskspace.Check(n.cfg.DataDir, 0))
	}
	for _, dir := range []string{n.cfg.Exec.Uploads, n.cfg.Exec.Volumes} {
		if dir != "" {
			found = append(found, errorText(diskspace.Check(dir, 0))...)
		}
	}
	return found
}

func (n *Node) expiringCertificates(context.Context) (found []service.Problem) {
	now := time.Now()
	for _, c := range n.access.Certificates() {
		p := service.Problem{Detail: c.Ending(now)}
		if c.Critical(now) {
			p.Severity = health.Critical
		}
		if p.Detail != "" {
			found = append(found, p)
		}
	}
	return found
}

// wrongClocks finds nothing unless the node leads, because only the leader reads the clocks.
func (n *Node) wrongClocks(context.Context) (found []service.Problem) {
	s := n.server()
	if s == nil {
		return nil
	}
	for _, skew := range s.time.Skews() {
		found = append(found, service.Problem{Node: skew.Voter, Detail: skew.String()})
	}
	return found
}

func (n *Node) missingLeader() []string {
	if n.router.LeaderName() != "" {
		return nil
	}
	return []string{"it cannot reach a leader, because the cluster has lost its quorum or the node is cut off"}
}

// connectionFaults returns a function that finds the faults of one kind between the servers (L10).
func (n *Node) connectionFaults(kind election.FaultKind) func(context.Context) []service.Problem {
	return func(context.Context) (found []service.Problem) {
		s := n.server()
		if s == nil {
			return nil
		}
		for _, fault := range s.election.Faults() {
			if fault.Kind == kind {
				found = append(found, service.Problem{Node: fault.Server, Detail: fault.Detail()})
			}
		}
		return found
	}
}

func (n *Node) guardianFault() []string {
	if n.exec == nil {
		return nil
	}
	if !n.exec.Health().Alive {
		return []string{"the guardian has exited and has yet to restart, so no command can start; if that lasts, restart the node's service"}
	}
	if v := n.exec.GuardianVersion(); v == 0 || v >= format.Version {
		return nil
	}
	return []string{"the guardian still runs an earlier release; the host's next reboot replaces it, which is soon enough " +
		"unless docs/operating/upgrading.md says otherwise for that release"}
}

func (n *Node) sharedTemp() []string {
	if n.exec == nil {
		return nil
	}
	return []string{n.exec.Health().SharedTemp}
}

func (n *Node) lowMemory() []string {
	if n.exec == nil {
		return nil
	}
	return []string{n.exec.Health().MemoryWarning}
}

func (n *Node) blockedLogs() []string {
	if h := n.logs.Health(); h.Blocked > 0 {
		return []string{h.String()}
	}
	return nil
}

func (n *Node) hangingChildren(context.Context) (found []service.Problem) {
	for _, h := range n.actors.Hanging(actor.HangAfter) {
		found = append(found, service.Problem{Subject: h.Key.String(), Detail: hanging([]actorhost.Hang{h})})
	}
	slices.SortFunc(found, func(a, b service.Problem) int { return cmp.Compare(a.Subject, b.Subject) })
	return found
}

// serverProblem returns a kind of problem that only a server can have.
func (n *Node) serverProblem(kind *health.Kind, find func(*server) string) service.ProblemKind {
	return service.LocalProblem(kind, func() []string {
		if s := n.server(); s != nil {
			return []string{find(s)}
		}
		return nil
	})
}
