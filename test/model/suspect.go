package model

import (
	"fmt"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// A child that crashed its node is a suspect until it has run for a while (S46).

const (
	trialRun    = int64(30 * time.Second)
	firstWait   = int64(2 * time.Second)
	longestWait = int64(2 * time.Minute)
)

func (ch *Child) onTrial() bool { return ch.State != Running || ch.sup.c.Clock-ch.since < trialRun }

// blamed reports whether a child is suspected of crashing its node. If the crash names no child,
// all recently started children are suspected.
func (ch *Child) blamed(x *sup.Crash) bool {
	if x == nil || x.Child == (sup.Key{}) {
		return x != nil && ch.onTrial()
	}
	return x.Child == ch.Key() && x.Incarnation.Index == ch.Inc
}

func (ch *Child) suspected(inc uint64) {
	if !ch.onTrial() {
		ch.ends = 0
	}
	ch.ends, ch.culprit = ch.ends+1, inc
}

// trusted clears the suspicion after a long run.
func (ch *Child) trusted() {
	if ch.culprit != ch.Inc && !ch.onTrial() {
		ch.ends = 0
	}
}

// holdBack delays a suspect from its second node crash on, by a random time whose bound doubles.
func (ch *Child) holdBack() {
	if ch.ends < 2 {
		return
	}
	wait := firstWait
	for range ch.ends - 2 {
		wait = min(2*wait, longestWait)
	}
	ch.notBefore, ch.chance = ch.sup.c.Clock+wait, true
}

// draws copies the FSM's random delays if they are within bounds.
func (c *Cluster) draws(st *fsm.State) (waited int, err error) {
	for _, s := range c.Sups {
		for _, ch := range s.Children {
			if !ch.chance || !ch.due && ch.State != Wanted {
				continue
			}
			real := st.Child(ch.Key())
			if real == nil || real.NotBefore < c.Clock || real.NotBefore > ch.notBefore {
				return 0, fmt.Errorf("%s has caused %d node crashes and should wait until %d at most: %+v", ch.Key(), ch.ends, ch.notBefore, real)
			}
			ch.notBefore, ch.chance = real.NotBefore, false
			waited++
		}
	}
	return waited, nil
}

// suspectLate handles a crash that a node reports after it restarts.
func (c *Cluster) suspectLate(x *sup.Crash) {
	if x == nil {
		return
	}
	inc := x.Incarnation.Index
	if ch := c.Child(x.Child); ch != nil && !ch.isSup() && (!ch.held() || ch.owed || ch.Inc > inc) && (ch.ends == 0 || ch.culprit < inc) {
		ch.suspected(inc)
	}
}

// risks reports whether a node runs a suspect.
func (c *Cluster) risks(n *Node) bool {
	for _, s := range c.Sups {
		for _, ch := range s.Children {
			if ch.held() && !ch.lost && ch.Node == n.Name && ch.ends > 0 && ch.onTrial() {
				return true
			}
		}
	}
	return false
}

// mayRisk reports whether a suspect may run on a node: an agent, or a follower that the quorum can
// spare. Clusters with one or two servers are unrestricted.
func (c *Cluster) mayRisk(n *Node) bool {
	servers, sure := 0, 0
	for _, s := range c.Nodes {
		if s.Server {
			servers++
			if s != n && s.Life == "up" && !s.Leaving && !c.risks(s) {
				sure++
			}
		}
	}
	return !n.Server || servers < 3 || n.Name != c.leader && sure > servers/2
}
