package leader

import (
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// Instant is a reading of CLOCK_BOOTTIME in nanoseconds.
type Instant = int64

// Event is an input to a Machine.
type Event interface{ leaderEvent() }

// The events of the leader machine.
type (
	// StreamUp reports that an agent opened a sync stream. Its first frame is a Hello.
	StreamUp struct{ Stream uint64 }
	// StreamDown reports a broken stream, which does not prove that the node is dead.
	StreamDown struct{ Stream uint64 }
	// Received carries a frame from an agent.
	Received struct {
		Stream uint64
		Peer   sup.NodeName // authenticated peer; empty if unverified
		Frame  lease.FromAgent
	}
	// Asked carries a client request. The machine responds with Answer once the request commits.
	Asked struct {
		ID      uint64
		Command fsm.Command // with Request set
	}
	// ReadAsked requests a linearizable read (R1). The machine responds with ReadReady.
	ReadAsked struct {
		ID uint64
		// Committed is the index of the last committed command when the read arrived. If it is zero, the
		// read is a barrier and waits for a new entry.
		Committed uint64
	}
	// Confirmed reports that a Confirm has succeeded, and with it all earlier ones.
	Confirmed struct{ Round uint64 }
	// Committed reports that a proposal was applied locally. Proposals are reported in order.
	Committed struct {
		Proposal uint64
		Applied  fsm.Applied
	}
	// Failed reports that a proposal failed or has an unknown outcome, which ends the term (L4).
	Failed struct {
		Proposal uint64
		Why      string
	}
	// Probed carries the result of a Probe.
	Probed struct {
		Node    sup.NodeName
		Session sup.Session
		Refused bool // the connection was refused; no other result proves that the node is dead (P2)
		// Crash is the guardian's report of why the node's process exited (S46), or nil.
		Crash *sup.Crash
	}
	// Selected carries the result of a Select: a node, or the reason why none was chosen.
	Selected struct {
		ID   uint64
		Key  sup.Key
		Node sup.NodeName
		Why  string
	}
	// CaughtUp reports that a CatchUp finished.
	CaughtUp struct{ Index uint64 }
	// Tick reports that the timer fired.
	Tick struct{}
)

func (StreamUp) leaderEvent()   {}
func (StreamDown) leaderEvent() {}
func (Received) leaderEvent()   {}
func (Asked) leaderEvent()      {}
func (ReadAsked) leaderEvent()  {}
func (Confirmed) leaderEvent()  {}
func (Committed) leaderEvent()  {}
func (Failed) leaderEvent()     {}
func (Probed) leaderEvent()     {}
func (Selected) leaderEvent()   {}
func (CaughtUp) leaderEvent()   {}
func (Tick) leaderEvent()       {}

// Action is an output of a Machine, to be executed by its driver.
type Action interface{ leaderAction() }

// The actions of the leader machine.
type (
	// Propose appends an entry to the log. Committed or Failed follows.
	Propose struct {
		Proposal uint64
		Entry    fsm.Entry
		Version  int // cluster version, which limits the entry's format
	}
	// Confirm begins a confirmation round with Renewals.Begin (L8). Confirmed follows if it succeeds.
	Confirm struct{ Round uint64 }
	// Send sends a frame to an agent. The frame is dropped if the stream has closed.
	Send struct {
		Stream uint64
		Frame  lease.ToAgent
	}
	// CloseStream closes a stream after its queued frames are sent.
	CloseStream struct{ Stream uint64 }
	// Answer returns a request's result at commit: OK, Stale, Refused or Pending.
	Answer struct {
		ID     uint64
		Result fsm.Result
	}
	// ReadReady reports that the state as of Index is recent enough for the read.
	ReadReady struct {
		ID    uint64
		Index uint64
	}
	// Probe checks with a new connection whether a node's port is still open (P2). The driver
	// redials until the connection is refused, which it reports with Probed, or until ProbeStop.
	Probe struct {
		Node    sup.NodeName
		Session sup.Session
		Addr    string
	}
	// Inquiry is a Probe that only collects the guardian's crash report (S46). A refused connection
	// is not taken as proof of death.
	Inquiry Probe
	// ProbeStop cancels a probe because the node reconnected or its session ended.
	ProbeStop struct {
		Node    sup.NodeName
		Session sup.Session
	}
	// CatchUp waits until servers have applied an entry, in bounded time. CaughtUp follows.
	CatchUp struct {
		Index   uint64
		Servers []sup.NodeName
	}
	// HandOver transfers leadership to a server. If the transfer fails, this node remains leader.
	HandOver struct {
		To  sup.NodeName
		Why string
	}
	// Resign ends the term. The machine ignores all further events.
	Resign struct {
		Why string
	}
	// Select calls a custom selector (S29). Selected follows, in bounded time.
	Select struct {
		ID       uint64
		Selector string
		Key      sup.Key
		Nodes    []sup.SelectorNode
		Child    sup.SelectorChild
	}
	// Wake schedules a Tick at At, replacing the previous timer.
	Wake struct{ At Instant }
)

func (Propose) leaderAction()     {}
func (Confirm) leaderAction()     {}
func (Send) leaderAction()        {}
func (CloseStream) leaderAction() {}
func (Answer) leaderAction()      {}
func (ReadReady) leaderAction()   {}
func (Probe) leaderAction()       {}
func (Inquiry) leaderAction()     {}
func (ProbeStop) leaderAction()   {}
func (CatchUp) leaderAction()     {}
func (HandOver) leaderAction()    {}
func (Resign) leaderAction()      {}
func (Select) leaderAction()      {}
func (Wake) leaderAction()        {}
