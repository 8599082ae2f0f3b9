package nemesis

import (
	"context"
	"errors"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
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
	}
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
