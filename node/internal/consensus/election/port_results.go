package election

import (
	"fmt"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// A failed dial can be the fault of either end. This file tells the two apart by the other dials of the
// same test, and decides whether the leader must be replaced (L10). It has no side effects.

// leaseState describes the lease that this leader has granted to a node.
type leaseState int

const (
	noLease leaseState = iota
	lateLease
	timelyLease
)

// testedServer is a voter in one test of the ports.
type testedServer struct {
	name  sup.NodeName
	lease leaseState
	left  bool                       // see DialReply.Left
	dials map[sup.NodeName]DialReply // by target; empty if no call has reached the server
}

// running is also true of a server that renews its lease although no call reaches it.
func (s testedServer) running() bool { return len(s.dials) > 0 || s.lease == timelyLease }

func (s testedServer) reaches(target sup.NodeName) bool {
	reply, dialed := s.dials[target]
	return dialed && reply.connected()
}

func (s testedServer) failsToReach(target sup.NodeName) bool { return s.dials[target].Failure != "" }

func (s testedServer) reachesAnyone() bool {
	for _, reply := range s.dials {
		if reply.connected() {
			return true
		}
	}
	return false
}

// portResults holds all voters. The leader is the first.
type portResults []testedServer

func (r portResults) leader() testedServer { return r[0] }

func (r portResults) followers() portResults { return r[1:] }

func (r portResults) where(matches func(testedServer) bool) portResults {
	return slices.DeleteFunc(slices.Clone(r), func(s testedServer) bool { return !matches(s) })
}

// reaching returns the servers that have connected to target.
func (r portResults) reaching(target sup.NodeName) portResults {
	return r.where(func(s testedServer) bool { return s.reaches(target) })
}

// majorityReaches counts the target itself.
func (r portResults) majorityReaches(target sup.NodeName) bool {
	return 2*(1+len(r.reaching(target))) > len(r)
}

// dialFailure returns why a server can dial nobody, or "". That needs a cause that the server has found
// itself, or a failed dial of a target that another server has reached.
func (r portResults) dialFailure(s testedServer) string {
	if s.reachesAnyone() {
		return ""
	}
	for _, target := range r {
		reply := s.dials[target.name]
		if reply.OwnFailure != "" {
			return reply.OwnFailure
		}
		if reply.Failure != "" && len(r.reaching(target.name)) > 0 {
			return reply.Failure
		}
	}
	return ""
}

// witnesses returns the servers that have failed to reach target, except those known to be at fault.
func (r portResults) witnesses(target sup.NodeName) portResults {
	return r.where(func(s testedServer) bool { return s.failsToReach(target) && r.dialFailure(s) == "" })
}

// FaultKind says where new connections between servers fail.
type FaultKind int

// The kinds of a Fault.
const (
	PortClosed  FaultKind = iota // Server accepts none
	CannotDial                   // Server can open none
	LinkBlocked                  // From cannot connect to Server, and either can be the cause
)

// Fault describes failing connections of a running server.
type Fault struct {
	Kind    FaultKind
	Server  sup.NodeName
	From    sup.NodeName // a server that has failed to connect; empty for CannotDial
	Failure string
}

// Detail describes the fault of Server to an operator.
func (f Fault) Detail() string {
	switch f.Kind {
	case CannotDial:
		return fmt.Sprintf("it is running, but cannot open a new connection to any other server (%s)", f.Failure)
	case LinkBlocked:
		return fmt.Sprintf("%s cannot open a new connection to %s (%s); the firewall of either host can be the cause",
			f.From, f.Server, f.Failure)
	}
	return fmt.Sprintf("it is running, but %s cannot open a new connection to it (%s); a firewall is the likely cause", f.From, f.Failure)
}

// faults explains the failed dials.
func (r portResults) faults() (found []Fault) {
	for _, s := range r.where(testedServer.running) {
		if failure := r.dialFailure(s); failure != "" {
			found = append(found, Fault{Kind: CannotDial, Server: s.name, Failure: failure})
		}
		witnesses := r.witnesses(s.name)
		if len(witnesses) == 0 {
			continue
		}
		first := witnesses[0]
		fault := Fault{Kind: LinkBlocked, Server: s.name, From: first.name, Failure: first.dials[s.name].Failure}
		if r.majorityReaches(s.name) {
			// A voter reports a relay to the leader itself (A8), and followers do not need each other.
			if !r.leader().failsToReach(s.name) || !s.reaches(r.leader().name) {
				continue
			}
		} else if len(witnesses) > 1 || first.reachesAnyone() {
			fault.Kind = PortClosed
		}
		found = append(found, fault)
	}
	return found
}

// hasFailures reports whether a dial of a running server has failed.
func (r portResults) hasFailures() bool {
	for _, target := range r.where(testedServer.running) {
		for _, s := range r {
			if !s.dials[target.name].connected() {
				return true
			}
		}
	}
	return false
}

// mostHave reports whether a majority of the running voters, with the leader, has at least such a lease.
// Voters that have left do not count.
func (r portResults) mostHave(least leaseState) bool {
	counted := r.followers().where(func(s testedServer) bool { return s.running() && !s.left })
	having := counted.where(func(s testedServer) bool { return s.lease >= least })
	return 2*(1+len(having)) > 1+len(counted)
}

// transferCostsLease reports whether a server that has a lease could not connect to another leader.
func (r portResults) transferCostsLease() bool {
	return slices.ContainsFunc(r, func(s testedServer) bool {
		served := s.lease == timelyLease || s.name == r.leader().name
		return served && r.dialFailure(s) != ""
	})
}

// needsTransfer reports whether the leader must be replaced. lasting says that the previous test had
// failures too.
func (r portResults) needsTransfer(lasting bool) bool {
	witnesses := r.witnesses(r.leader().name).where(func(s testedServer) bool { return !s.left })
	switch {
	case len(witnesses) == 0 || r.majorityReaches(r.leader().name):
		return false
	case r.transferCostsLease():
		return !r.mostHave(lateLease)
	}
	return lasting || !r.mostHave(timelyLease)
}

// successors returns the followers that a majority can connect to. Unless the leader is of no use to any
// other node, they must also have connected to a majority, or they would lose it at the next restart.
func (r portResults) successors(grantsOthers bool) portResults {
	return r.followers().where(func(s testedServer) bool {
		reached := r.where(func(target testedServer) bool { return s.reaches(target.name) })
		reachesMajority := 2*(1+len(reached)) > len(r)
		// A leader that cannot dial cannot ask a server that has restarted. The successor asks that one itself.
		unasked := reached.where(func(target testedServer) bool { return len(target.dials) == 0 })
		reachable := 2*(1+len(r.reaching(s.name))+len(unasked)) > len(r)
		return s.running() && reachable && (reachesMajority || !grantsOthers)
	})
}
