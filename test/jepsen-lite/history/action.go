package history

import "slices"

// Actions on a node's processes and links, and unexpected exits.
const (
	Started         = "start"          // supnode was started
	Killed          = "kill"           // kill supnode
	Crashed         = "crash"          // kill supnode but not its keeper, which starts it again
	Paused          = "stop"           // pause supnode
	Resumed         = "cont"           // SIGCONT of supnode
	Termed          = "term"           // SIGTERM of supnode
	GuardianKilled  = "kill guardian"  //
	GuardianPaused  = "stop guardian"  //
	GuardianResumed = "cont guardian"  //
	Frozen          = "stop commands"  // pause every command on the node
	Thawed          = "cont commands"  //
	Cut             = "cut"            // links of the node
	Joined          = "join"           // links of the node
	Exited          = "exit"           // supnode exited unexpectedly; Detail says how
	Reaped          = "exit (ordered)" // supnode ended after a kill or a TERM
	DiskStalled     = "stall disk"     // writes to its data_dir block
	DiskResumed     = "resume disk"    //
	Emptied         = "lose disk"      // its data_dir was removed
	Joins           = "add server"     // by an operator, as those below
	Leaves          = "remove server"  //
	Recovered       = "recover"        // it becomes the only server
)

// Action is one thing done to a node.
type Action struct {
	At     Instant `json:"at"`
	Node   string  `json:"node"`
	What   string  `json:"what"`
	Detail string  `json:"detail,omitempty"`
}

// spans pairs a node's opening and closing actions into intervals.
func spans(actions []Action, node string, open, shut []string) []Interval {
	var out []Interval
	running := false
	for _, a := range actions {
		switch {
		case a.Node != node:
		case !running && slices.Contains(open, a.What):
			out = append(out, Interval{From: a.At})
			running = true
		case running && slices.Contains(shut, a.What):
			out[len(out)-1].To = a.At
			running = false
		}
	}
	return out
}

// Unfenced returns the intervals in which the node could not fence, because its guardian was paused
// while supnode was dead or paused.
func Unfenced(actions []Action, node string) []Interval {
	guardian := spans(actions, node, []string{GuardianPaused}, []string{GuardianResumed, GuardianKilled})
	main := spans(actions, node, []string{Paused, Killed}, []string{Resumed, Started})
	var out []Interval
	for _, g := range guardian {
		for _, m := range main {
			if both, ok := g.And(m); ok {
				out = append(out, both)
			}
		}
	}
	return out
}

// Freezes returns the intervals in which the node's commands were paused.
func Freezes(actions []Action, node string) []Interval {
	return spans(actions, node, []string{Frozen}, []string{Thawed})
}

// Away returns the intervals in which a member was down, paused or partitioned.
func Away(actions []Action, node string) []Interval {
	return slices.DeleteFunc(spans(actions, node, []string{Killed, Paused, Termed, Cut, Exited}, []string{Started, Resumed, Joined}), func(v Interval) bool {
		left := false
		for _, a := range actions {
			if a.Node == node && a.At <= v.From && (a.What == Joins || a.What == Leaves) {
				left = a.What == Leaves
			}
		}
		return left
	})
}

// Hurt returns the intervals in which any fault affected the node.
func Hurt(actions []Action, node string) []Interval {
	out := spans(actions, node, []string{Killed, Paused, Termed, GuardianPaused, Cut, Exited}, []string{Started, Resumed, GuardianResumed, Joined})
	for _, a := range actions {
		if a.Node == node && (a.What == GuardianKilled || a.What == Crashed) {
			out = append(out, Interval{From: a.At, To: a.At.Add(Boot)})
		}
	}
	return out
}
