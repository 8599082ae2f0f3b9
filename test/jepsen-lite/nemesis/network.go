package nemesis

import (
	"context"
	"errors"
	"net/url"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/proxy"
)

// networkFaults are faults that a cluster must ride out without stopping any child.
func networkFaults() []Fault {
	return []Fault{
		tolerated("latency", "add a round trip of lease_ttl/60 to all links", func(s *Target, _, _ string) {
			s.eachLink(func(from, to string) { s.Cluster.Net.Delay(from, to, s.Cluster.Timing.TTL/120) })
		}),
		tolerated("loss", "delay 5 in 100 writes by a retransmission timeout of lease_ttl/15", func(s *Target, _, _ string) {
			s.eachLink(func(from, to string) { s.Cluster.Net.Lose(from, to, 0.05, s.Cluster.Timing.TTL/15) })
		}),
		tolerated("cut-link", "cut the link between the leader and one follower", func(s *Target, leader, follower string) {
			s.Cluster.Net.Cut(leader, follower)
			s.Cluster.Net.Cut(follower, leader)
		}),
		tolerated("cut-link-one-way", "block traffic from one follower to the leader", func(s *Target, leader, follower string) {
			s.Cluster.Net.Cut(follower, leader)
		}),
		closeLeaderPort(), blockFollowerDials(),
		brokenCandidate("close-port-candidate", "drop new connections to a follower", (*proxy.Net).ClosePort),
		brokenCandidate("hang-handshakes-candidate", "let a follower accept only TCP", (*proxy.Net).HangHandshakes),
	}
}

// closeLeaderPort lets the leader accept no new connection, and waits until it has been replaced.
func closeLeaderPort() Fault {
	f := Fault{Name: "close-port-leader", About: "drop new connections to the leader", Links: true, Calm: true, Work: 5 * time.Second}
	f.Hit = func(ctx context.Context, s *Target) (Injection, error) {
		leader, err := s.Cluster.Leader(ctx)
		if err != nil {
			return Injection{}, err
		}
		closed, err := s.breakConnections(leader, (*proxy.Net).ClosePort)
		if err == nil {
			_, err = s.Cluster.Leader(ctx, leader)
		}
		return closed, err
	}
	return f
}

// blockFollowerDials outlasts two of the leader's tests of the ports. The follower would lose its lease if its
// failed dials deposed the leader.
func blockFollowerDials() Fault {
	f := Fault{Name: "block-dials-follower", About: "drop the new connections of a follower", Links: true, Calm: true, Work: 7 * time.Second}
	f.Hit = func(ctx context.Context, s *Target) (Injection, error) {
		node, err := follower(ctx, s)
		if err != nil {
			return Injection{}, err
		}
		blocked, err := s.breakConnections(node, (*proxy.Net).BlockDials)
		if err != nil {
			return blocked, err
		}
		return blocked, cluster.Pause(ctx, f.Work)
	}
	return f
}

// brokenCandidate asks for the election of a follower that accepts no new connection. All leases would
// end if it won.
func brokenCandidate(name, about string, fault func(*proxy.Net, string) error) Fault {
	f := Fault{Name: name, About: about + ", and ask it to lead", Links: true, Calm: true, Work: time.Second}
	f.Hit = func(ctx context.Context, s *Target) (Injection, error) {
		candidate, err := follower(ctx, s)
		if err != nil {
			return Injection{}, err
		}
		closed, err := s.breakConnections(candidate, fault)
		if err != nil {
			return closed, err
		}
		client := s.Cluster.Client()
		defer client.Close()
		asking, cancel := context.WithTimeout(ctx, s.Cluster.Timing.TTL)
		defer cancel()
		// The cluster may refuse, or replace the new leader in time.
		_, _ = client.Do(asking, "POST", "/v1/raft/transfer-leadership", url.Values{"to": {candidate}}, nil, nil, "")
		return closed, cluster.Pause(ctx, 2*s.Cluster.Timing.TTL)
	}
	return f
}

func (s *Target) breakConnections(node string, fault func(*proxy.Net, string) error) (Injection, error) {
	heal := func(context.Context) error { return s.Cluster.Net.Join() }
	return Injection{Heal: heal}, errors.Join(s.linked(node), fault(s.Cluster.Net, node))
}

// tolerated degrades the network for long enough that an unrenewed lease would expire.
func tolerated(name, about string, degrade func(s *Target, leader, follower string)) Fault {
	return Fault{Name: name, About: about, Links: true, Calm: true, Hit: func(ctx context.Context, s *Target) (Injection, error) {
		leader, err := s.Cluster.Leader(ctx)
		if err := errors.Join(err, s.linked(s.Cluster.Names()[0])); err != nil {
			return Injection{}, err
		}
		degrade(s, leader, s.pick(s.Cluster.Others(leader)))
		heal := func(context.Context) error { return s.Cluster.Net.Join() }
		return Injection{Heal: heal}, cluster.Pause(ctx, 2*s.Cluster.Timing.TTL)
	}}
}

func (s *Target) eachLink(f func(from, to string)) {
	for _, from := range s.Cluster.Names() {
		for _, to := range s.Cluster.Others(from) {
			f(from, to)
		}
	}
}
