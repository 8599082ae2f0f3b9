package model

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Cluster is the model's whole state. Sups are in the order of their creation.
type Cluster struct {
	Index    uint64 // of the entry that is being applied
	Clock    int64  // cluster time, ns
	Gen      uint64 // the generation
	held     bool   // after a restore: nothing is placed and no stop is acknowledged
	Nodes    []*Node
	Sups     []*Sup
	Requests map[string]*Request

	Events []sup.Event // of the entry that is being applied, without ID, Index and Time
	Done   []Done      // requests that ended in it

	unorderedStops []sup.Name // the supervisors of which a sub-supervisor has stopped in it, independently of its siblings

	leader   sup.NodeName
	sessions uint64
	seats    int
	room     int    // the entry's remaining budget of children
	growing  []*Sup // that may lack initial children

	touched   []*Sup // supervisors that are to advance
	advancing bool
}

// Node is a member. Session rises with every registration.
type Node struct {
	Name      sup.NodeName
	Life      string // up | down | left
	Drained   bool   // by an operator, until that is undone
	Leaving   bool   // its process has begun a graceful leave
	Session   uint64
	Gen       uint64 // of the session
	Behaviors []string
	Zone      string // the value of its tag zone
	Server    bool

	losses []*loss // sessions that are over and still hold children
}

// Status returns the user-visible status.
func (n *Node) Status() string {
	if n.Life == "up" && (n.Drained || n.Leaving) {
		return "draining"
	}
	return n.Life
}

// Request is the record of a client's request (S36).
type Request struct {
	Ended bool
	Code  sup.Code // empty = done
	busy  bool     // it had no effect: the key may be used again

	carryOut func()
}

// Done is a request that has ended.
type Done struct {
	Key  string
	Code sup.Code
}

// Answer is the immediate response to a command.
type Answer struct {
	Status string // ok | stale | pending | refused
	Code   sup.Code
	Key    string // of the request
}

var (
	ok    = Answer{Status: "ok"}
	stale = Answer{Status: "stale"}
)

// New returns an empty cluster.
func New() *Cluster { return &Cluster{Gen: 1, leader: "n1", Requests: map[string]*Request{}} }

// Begin opens the next entry. Cluster time never decreases.
func (c *Cluster) Begin(index uint64, clock int64) {
	c.growing = slices.DeleteFunc(c.growing, func(s *Sup) bool { return !s.incomplete() })
	c.Index, c.Clock = index, max(c.Clock, clock)
	c.Events, c.Done, c.unorderedStops, c.room = nil, nil, nil, all
}

func (c *Cluster) emit(e sup.Event) { c.Events = append(c.Events, e) }

// Node returns a member, or nil.
func (c *Cluster) Node(name sup.NodeName) *Node {
	for _, n := range c.Nodes {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// Sup returns a running or stopped supervisor (S37), or nil.
func (c *Cluster) Sup(name sup.Name) *Sup {
	for _, s := range c.Sups {
		if s.Name == name {
			return s
		}
	}
	return nil
}

// Child returns a child, or nil.
func (c *Cluster) Child(k sup.Key) *Child {
	if s := c.Sup(k.Supervisor); s != nil {
		return s.child(k.Child)
	}
	return nil
}

// ask executes a request once. A repeated key returns the first outcome (S36).
func (c *Cluster) ask(key string, carryOut func()) Answer {
	if r := c.Requests[key]; r == nil || r.busy {
		c.Requests[key] = &Request{carryOut: carryOut}
		carryOut()
	}
	return c.answer(key)
}

func (c *Cluster) answer(key string) Answer {
	switch r := c.Requests[key]; {
	case !r.Ended:
		return Answer{Status: "pending", Key: key}
	case r.Code != "":
		return Answer{Status: "refused", Code: r.Code, Key: key}
	}
	return Answer{Status: "ok", Key: key}
}

// busy refuses a request without effect.
func (c *Cluster) busy(key string) {
	r := c.Requests[key]
	r.Ended, r.Code, r.busy = true, sup.CodeBusy, true
}

// end completes a request. An empty code means success.
func (c *Cluster) end(key string, code sup.Code) {
	r := c.Requests[key]
	if r == nil || r.Ended {
		return
	}
	r.Ended, r.Code = true, code
	c.Done = append(c.Done, Done{Key: key, Code: code})
}

// Eligible reports whether a node can run a child (S28). It must be up, not draining, have the
// behavior, and satisfy the child's pin, tag, per-node limit and restrictions as a suspect (S46).
func (c *Cluster) Eligible(ch *Child, n *Node) bool { return c.eligibleAs(ch, ch, n) }

// eligibleAs is Eligible for a child that replaces another.
func (c *Cluster) eligibleAs(ch, of *Child, n *Node) bool {
	others := 0
	for _, x := range ch.sup.Children {
		if x != of && x.held() && x.Node == n.Name {
			others++
		}
	}
	up := n.Status() == "up" || n.Life == "up" && !n.Leaving && ch.staysOn(n)
	return !ch.isSup() && (ch.ends == 0 || c.mayRisk(n)) && up && slices.Contains(n.Behaviors, ch.Spec.Behavior) && (ch.pin() == "" || ch.pin() == n.Name) &&
		(len(ch.Spec.Require) == 0 || ch.Spec.Require["zone"] == n.Zone) && (ch.Spec.MaxPerNode == 0 || others < ch.Spec.MaxPerNode)
}

// Wanting returns the children that await placement, by supervisor and in start order.
func (c *Cluster) Wanting() (wanting []*Child) {
	for _, s := range c.Sups {
		for _, ch := range s.Children {
			if ch.State == Wanted {
				wanting = append(wanting, ch)
			}
		}
	}
	return wanting
}

// Place assigns a node to a child, and ignores stale placements (S30).
func (c *Cluster) Place(k sup.Key, node sup.NodeName, session uint64) {
	ch, n := c.Child(k), c.Node(node)
	if c.held || ch == nil || n == nil || ch.State != Wanted || ch.waits() || n.Session != session || !c.Eligible(ch, n) {
		return
	}
	c.seats++
	ch.State, ch.Node, ch.Inc, ch.seat, ch.Unplaceable, ch.notBefore = Placed, node, c.Index, c.seats, false, 0
}

// Unplaced records that a child has no eligible node (S19). A requested first start fails (S12,
// S31). Other children stay pending, and a manual restart is told why.
func (c *Cluster) Unplaced(k sup.Key, code sup.Code) {
	ch := c.Child(k)
	if c.held || ch == nil || ch.State != Wanted || ch.waits() {
		return
	}
	s := ch.sup
	switch {
	case ch.Started || s.byParent():
		ch.Unplaceable = true
		ch.answerTree(code)
	case s.Op == starting:
		s.failStart(code)
	default:
		s.neverStarted(ch, code)
	}
	s.advance()
}
