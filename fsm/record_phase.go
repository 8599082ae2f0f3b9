package fsm

// Phase is the slot guard's state of a child (protocol.md, Replicated state).
type Phase uint8

// The phases of a slot: Unplaced → Placed → Running → Stopping → Unplaced; Placed may go to Stopping.
const (
	Unplaced Phase = iota
	Placed
	Running
	Stopping
)

// NodeStatus is a member's state.
type NodeStatus string

// The states of a member. Up and Draining members have a live session.
const (
	MemberUp       NodeStatus = "up"
	MemberDown     NodeStatus = "down"
	MemberDraining NodeStatus = "draining"
	MemberLeft     NodeStatus = "left"
)

func (p Phase) String() string {
	switch p {
	case Unplaced:
		return "unplaced"
	case Placed:
		return "placed"
	case Running:
		return "running"
	case Stopping:
		return "stopping"
	}
	return "unknown"
}

// Why is the reason for a stop. It determines what happens once the slot is free.
type Why uint8

// whyNone is the Why of a child that has not been asked to stop.
const whyNone Why = 0

// The reasons for which a slot is stopped. Zero means that no stop was requested.
const (
	WhyTerminate Why = 1 // it is removed (S32)
	whyRestart   Why = 2 // manual restart (S33)
	WhyMove      Why = 3 // moved to another node (P3)
	whyShutdown  Why = 4 // removed because its supervisor is stopping (S13)
	whyGroup     Why = 5 // restarted with its group (S8, S9)
	whyChange    Why = 6 // an apply; the child's Part decides the next step
	WhyHalt      Why = 7 // manual stop (S47)
)

func (w Why) String() string {
	switch w {
	case whyNone:
		return "none"
	case WhyTerminate:
		return "terminate"
	case whyRestart:
		return "restart"
	case WhyMove:
		return "move"
	case whyShutdown:
		return "shutdown"
	case whyGroup:
		return "group"
	case whyChange:
		return "change"
	case WhyHalt:
		return "halt"
	}
	return "unknown"
}

// Part is a child's role in an apply.
type Part uint8

// partNone is the Part of a child that no apply is stopping or starting.
const partNone Part = 0

// The roles of children in an apply. A Gone or Replaced child must exit, for any reason, before the
// apply continues.
const (
	partGone     Part = 1 // omitted from the manifest, or terminated meanwhile
	partReplaced Part = 2 // restarted with a new spec
	PartStarts   Part = 3 // being started by this apply or the one that it took over
)
