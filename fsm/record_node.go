package fsm

import (
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// Node is a member's record. Records are immutable: a change makes a new one.
type Node struct {
	Name      sup.NodeName `cbor:"1,keyasint"`
	ID        string       `cbor:"2,keyasint"` // UUID of its state.db
	Session   sup.Session  `cbor:"3,keyasint"` // its latest session, which may hold slots while Live
	Status    NodeStatus   `cbor:"4,keyasint"`
	Addr      string       `cbor:"5,keyasint"`
	Admin     string       `cbor:"6,keyasint,omitempty"`
	Voter     bool         `cbor:"7,keyasint,omitempty"`
	Tags      []Tag        `cbor:"8,keyasint,omitempty"`
	Behaviors []string     `cbor:"9,keyasint,omitempty"`
	Level     uint64       `cbor:"10,keyasint"` // the highest cluster version that it supports
	// Drained is set by an operator's drain. Until it is undone, the node is Draining or has no live
	// session.
	Drained bool `cbor:"20,keyasint,omitempty"`
	// Goodbye is set if a Drained node is also leaving.
	Goodbye bool `cbor:"21,keyasint,omitempty"`
	// Since is the wall time of the last status change, in Unix nanoseconds.
	Since int64 `cbor:"22,keyasint,omitempty" since:"2"`
	// Losses lists ended sessions that still hold slots, oldest first. CarryOn frees them.
	Losses []Loss `cbor:"23,keyasint,omitempty" since:"2"`
	// Heir is the data directory that was replacing ID when the server was removed (B6).
	Heir string `cbor:"24,keyasint,omitempty" since:"2"`
	// Shutdown is set from a ShutdownCluster until a new process registers on any node.
	Shutdown bool `cbor:"121,keyasint,omitempty" since:"3"`
	// Restart is the session's latest restart in place, and RestartSeq its last RestartStep.
	Restart    *NodeRestart `cbor:"280,keyasint,omitempty" since:"4"`
	RestartSeq uint64       `cbor:"281,keyasint,omitempty" since:"4"`
	// ExtendedUntil is the cluster time before which the session must not time out (U4), or 0.
	ExtendedUntil int64 `cbor:"282,keyasint,omitempty" since:"4"`
	// Instance is that of the Register that began the session (P5), or 0.
	Instance uint64 `cbor:"530,keyasint,omitempty" since:"5"`
	// Loopback is that of the latest Register or restart in place (P2), or 0.
	Loopback uint64 `cbor:"900,keyasint,omitempty" since:"9"`
	// Refusal is the latest actor whose saved state the node's program could not read, or nil.
	Refusal *Refusal `cbor:"1540,keyasint,omitempty" since:"12"`
}

// Refusal records that the program of a node's session could not read the state of a child. It is immutable.
type Refusal struct {
	Child   sup.Key     `cbor:"1,keyasint"`
	Session sup.Session `cbor:"2,keyasint"`
}

// Loss is how a session ended.
type Loss struct {
	Session sup.Session `cbor:"1,keyasint"`
	Why     string      `cbor:"2,keyasint,omitempty"`
	Failed  bool        `cbor:"3,keyasint,omitempty"` // false if the node left gracefully
	Crash   *sup.Crash  `cbor:"4,keyasint,omitempty"`
}

// The ways in which a session ends. They are the values of Loss.Failed.
const (
	byFailure = true
	byLeave   = false
)

// Leaving reports whether the node is shutting down gracefully (P3), rather than only drained.
func (n *Node) Leaving() bool { return n.Status == MemberDraining && (!n.Drained || n.Goodbye) }

// Tag is the value of one of the node's tags.
func (n *Node) Tag(key string) (value string, ok bool) {
	i, ok := slices.BinarySearchFunc(n.Tags, key, func(t Tag, key string) int { return strings.Compare(t.Key, key) })
	if !ok {
		return "", false
	}
	return n.Tags[i].Value, true
}

// Live reports whether the node's session may hold slots.
func (n *Node) Live() bool { return n.Status == MemberUp || n.Status == MemberDraining }

// member is a node with its slots. The field slots has the children of the node's live session, or its
// disconnected children if the node is down. The field lost has the children of ended sessions whose slots
// have yet to be freed.
type member struct {
	node  *Node
	slots slotIndex
	lost  slotIndex

	running runningSlots // covers slots and lost
}

// indexOf returns the index that lists one of the member's slots.
func (m *member) indexOf(c *Child) *slotIndex {
	if c.Disconnected() || m.node.Live() && m.node.Session == c.Session {
		return &m.slots
	}
	return &m.lost
}

// edit gives the member a copy of its record that the caller may modify.
func (m *member) edit() *Node {
	m.node = new(*m.node)
	return m.node
}

// isLiveIn reports whether session is the node's current one and has not ended. m may be nil.
func (m *member) isLiveIn(session sup.Session) bool {
	return m != nil && m.node.Live() && m.node.Session == session
}

// lose assigns the member's slots to an ended session.
func (m *member) lose(l Loss) {
	m.lost.join(&m.slots)
	if last := len(m.node.Losses) - 1; last >= 0 && m.node.Losses[last].Session == l.Session {
		return // the session's loss is listed already, and its disconnected slots now join it
	}
	n := m.edit()
	n.Losses = append(n.Losses[:len(n.Losses):len(n.Losses)], l)
}

// cleared drops the oldest loss once all its slots are free.
func (m *member) cleared() {
	n := m.edit()
	n.Losses = n.Losses[1:]
	if len(n.Losses) == 0 {
		n.Losses = nil
	}
}

// forgotten records a removed node's last session, so that a returning agent is not mistaken for
// one from before a restore.
type forgotten struct {
	Node    sup.NodeName `cbor:"1,keyasint"`
	Session sup.Session  `cbor:"2,keyasint"`
}

// Revoked permanently rejects a node's certificates that were issued before its removal.
type Revoked struct {
	Node sup.NodeName `cbor:"1,keyasint"`
	Wall int64        `cbor:"2,keyasint"` // when it was removed
}

// Server is a member of the Raft configuration. A server whose disk was emptied gets a new ID.
type Server struct {
	Node sup.NodeName `cbor:"1,keyasint"`
	ID   string       `cbor:"2,keyasint,omitempty"` // UUID of its data_dir; empty for servers from the first release
}

// Former is a cluster from which this one was recovered or restored.
type Former struct {
	Cluster string `cbor:"1,keyasint"`
	// Lost lists the other servers, which may rejoin with new disks.
	Lost []sup.NodeName `cbor:"2,keyasint,omitempty"`
}

// Orphan is an abandoned incarnation that may still be running. The record outlives the child and its
// supervisor, so that a later child with the same key cannot run concurrently with it (K9).
type Orphan struct {
	Key             sup.Key         `cbor:"1,keyasint"`
	Inc             sup.Incarnation `cbor:"2,keyasint"`
	Node            sup.NodeName    `cbor:"3,keyasint"`
	ShutdownTimeout sup.Duration    `cbor:"4,keyasint"`
}

// orphans holds at most one orphan per key and node, oldest first. The slices are immutable.
type orphans map[sup.Key][]Orphan

func (x orphans) add(o Orphan) { x[o.Key] = append(slices.Clip(x[o.Key]), o) }

func (x orphans) remove(o Orphan) {
	x[o.Key] = slices.DeleteFunc(slices.Clone(x[o.Key]), func(other Orphan) bool { return other == o })
	if len(x[o.Key]) == 0 {
		delete(x, o.Key)
	}
}

func (m *member) matching(match func(*Child) bool) (slots []*Child) {
	for c := range m.slots.all() {
		if match(c) {
			slots = append(slots, c)
		}
	}
	return slots
}
