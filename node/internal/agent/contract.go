package agent

import (
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// Instant is a reading of CLOCK_BOOTTIME in nanoseconds. Instants of different hosts are never compared.
type Instant = int64

// Event is an input of the Machine.
type Event interface{ agentEvent() }

// The events of the agent machine.
type (
	// StreamUp reports that a sync stream to a leader was opened. Stream numbers increase.
	StreamUp struct{ Stream uint64 }
	// StreamDown reports that the stream has closed.
	StreamDown struct{ Stream uint64 }
	// Received carries a frame from the leader.
	Received struct {
		Stream uint64
		Frame  lease.ToAgent
	}
	// Started reports that an incarnation's init has returned. PID is a command's main process.
	Started struct {
		Key sup.Key
		Inc sup.Incarnation
		PID int
	}
	// Ended reports that an incarnation has exited completely. The machine also assumes InitFailed if
	// there was neither a Started nor a stop request.
	Ended struct {
		Key           sup.Key
		Inc           sup.Incarnation
		Reason        sup.ExitReason
		Detail        string
		Output        string // last output of a command that exited on its own
		Cause         string // see fsm.Report
		ExitStatus    int    // see supervisor.Exit
		LeftProcesses bool
		// Leftovers names the processes that a graceful stop killed besides the main process.
		Leftovers  string
		InitFailed bool
		Unfit      bool // this node could not start the child at all, or cannot read its state
		RolledBack bool // see fsm.Report
		// Undecodable is set if this program cannot decode the child's arguments.
		Undecodable bool
		// Unreadable is set, together with Unfit, if this program cannot read the child's checkpoint.
		Unreadable bool
	}
	// Hanging reports that a stopped incarnation's code has not returned although it was
	// killed (S14). Ended follows if it ever returns.
	Hanging struct {
		Key sup.Key
		Inc sup.Incarnation
	}
	// Rechecked reports that a running command has become unready for the given reason, or ready again
	// if that is empty.
	Rechecked struct {
		Key     sup.Key
		Inc     sup.Incarnation
		Unready string
		Start   *fsm.StartProgress // set instead if the command is still starting
	}
	// GuardianLapsed reports that the guardian's timer fired before a renewal reached it (A6).
	// The gate reports its own timer in the same way. Session is the affected session, or zero if
	// unknown.
	GuardianLapsed struct{ Session sup.Session }
	// GuardianLost reports that the guardian and its commands have died. It precedes their Ended
	// events, so that they do not count as crashes (A6).
	GuardianLost struct{}
	// FenceVerified reports that no fenced child can run any more, although some exits are unconfirmed.
	// The process then need not exit (A3).
	FenceVerified struct{}
	// ClusterChanged reports that the node follows a recovery into another cluster (Q3, Q6).
	ClusterChanged struct{}
	// Leave requests a graceful shutdown with the deadline By.
	Leave struct{ By Instant }
	// Tick reports that the timer set by Wake fired.
	Tick struct{}
)

func (StreamUp) agentEvent()       {}
func (ClusterChanged) agentEvent() {}
func (StreamDown) agentEvent()     {}
func (Received) agentEvent()       {}
func (Started) agentEvent()        {}
func (Ended) agentEvent()          {}
func (Hanging) agentEvent()        {}
func (Rechecked) agentEvent()      {}
func (GuardianLapsed) agentEvent() {}
func (GuardianLost) agentEvent()   {}
func (FenceVerified) agentEvent()  {}
func (Leave) agentEvent()          {}
func (Tick) agentEvent()           {}

// Action is an output of the Machine. The driver performs actions in order.
type Action interface{ agentAction() }

// The actions of the agent machine.
type (
	// Send sends a frame on a stream. The frame is dropped if the stream has closed.
	Send struct {
		Stream uint64
		Frame  lease.FromAgent
	}
	// Hangup closes a stream so that the driver looks for the leader again. StreamDown follows.
	Hangup struct{ Stream uint64 }
	// Spawn starts an incarnation; Started or Ended follows.
	Spawn struct{ lease.Spawn }
	// Stop asks an incarnation to stop, and kills it after Timeout nanoseconds. Zero kills it at
	// once, and -1 never does. Ended follows.
	Stop struct {
		Key     sup.Key
		Inc     sup.Incarnation
		Timeout int64
	}
	// Offer passes a durable message to the runner of actors.
	Offer lease.Offer
	// Kill kills an incarnation at once. Ended follows.
	Kill struct {
		Key sup.Key
		Inc sup.Incarnation
	}
	// Lease passes a new deadline and the fence budget to the runners.
	Lease struct {
		Session  sup.Session
		Deadline Instant
		Fence    int64
	}
	// Fence kills all children except keep commands and stops message dispatch. Ended follows for
	// each.
	Fence struct{}
	// Exit terminates the process because a child still runs when the fence budget after the
	// lease's deadline is used up (A3).
	Exit struct{ Why string }
	// Left reports that the node has left and the process may exit. Kept lists the children stopped
	// in place.
	Left struct {
		Kept []sup.Key
		Why  string // why they could not be moved
	}
	// Rejected reports that the cluster permanently refuses this node, and the process must exit.
	Rejected struct {
		Why  string
		Copy bool // another process runs with this node's identity (P5)
	}
	// Remember persists the highest generation and the cluster's lease settings in state.db.
	Remember struct {
		Gen   uint64
		Lease fsm.Lease
	}
	// Wake schedules a Tick at At, replacing any earlier Wake.
	Wake struct{ At Instant }
)

func (Send) agentAction()     {}
func (Hangup) agentAction()   {}
func (Spawn) agentAction()    {}
func (Stop) agentAction()     {}
func (Offer) agentAction()    {}
func (Kill) agentAction()     {}
func (Lease) agentAction()    {}
func (Fence) agentAction()    {}
func (Exit) agentAction()     {}
func (Left) agentAction()     {}
func (Rejected) agentAction() {}
func (Remember) agentAction() {}
func (Wake) agentAction()     {}

// Runner runs the incarnations of some behaviors. Its methods must not block. It reports Started,
// Ended, Hanging, Rechecked, GuardianLapsed and GuardianLost to its sink, which never blocks and may
// be called from within a method.
//
// Stop and Kill ignore unknown incarnations; of two Stops, the earlier deadline applies. Calls to
// Lease, Spawn and Fence are serialized, but Stop and Kill may be concurrent with them.
//
// One runner may also have the method VerifyFence() bool, which reports whether it is certain that none of
// its fenced children can run any more.
type Runner interface {
	Spawn(Spawn)
	Stop(Stop)
	Kill(Kill)
	// Offer passes durable messages to an actor. Other runners ignore it.
	Offer(Offer)
	Lease(Lease)
	Fence()
	// Close kills all children, waits for them to exit and stops the runner.
	Close()
}
