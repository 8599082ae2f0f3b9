package fsm

import (
	"iter"
	"slices"
	"sort"

	"github.com/supnode/supnode/fsm/internal/ordered"
	sup "github.com/supnode/supnode/supervisor"
)

// supervisor holds the records of a supervisor and its children, and indexes derived from them.
type supervisor struct {
	record           *Supervisor
	children         ordered.Map[sup.ChildID, Child]
	onNode           map[sup.NodeName]int // held slots by node; without zeros
	occupied         int                  // slots that are held
	active           int                  // slots that are Running
	wants            int                  // slots that want a node
	dues             int                  // slots that are Due
	subs             int                  // children that are supervisors
	kept             int                  // bytes of all children's checkpoints
	scheduled        int                  // children that have a schedule
	dueFrom          uint64               // no child with a lower Order is Due
	unended          uint64               // Order at which hasUnfinishedSignificant resumes its search (S38)
	nextPositions    map[sup.ChildID]int  // positions of the children in the manifest indexedNext
	nextLastReplicas map[sup.ChildID]int  // see lastReplicas
	indexedNext      *sup.Spec
	replicas         replicaIndex
	sharer           *specSharer // nil until a child has a shared spec
	steps            *stepIndex  // index of the running rollout, or nil
	paced            bool        // listed in State.paced
	touched          bool        // changed by this entry and not yet advanced
}

func newSupervisor(head *Supervisor) *supervisor {
	sv := &supervisor{
		record:   head,
		children: ordered.NewMap(func(c *Child) sup.ChildID { return c.Key.Child }),
		onNode:   map[sup.NodeName]int{},
	}
	sv.replicas.noteOp(head.Op)
	return sv
}

// occupy adjusts the count of slots held by a node. A sub-supervisor's slot has no node.
func (sv *supervisor) occupy(n sup.NodeName, by int) {
	sv.occupied += by
	if n == "" {
		return
	}
	sv.onNode[n] += by
	if sv.onNode[n] == 0 {
		delete(sv.onNode, n)
	}
}

// busy returns the number of children that are awaiting placement, starting or stopping.
func (sv *supervisor) busy() int { return sv.wants + sv.occupied - sv.active }

// idle reports whether start_child and restart_child are carried out at once.
func (sv *supervisor) idle() bool {
	return sv != nil && sv.record.Status == sup.StatusRunning && sv.record.Op == nil && len(sv.record.Queue) == 0
}

// keepsRunning reports whether the supervisor exists, has started and is not being stopped.
func (sv *supervisor) keepsRunning() bool {
	return sv != nil && sv.record.Status == sup.StatusRunning && !sv.record.stopping()
}

// rowsAfter returns the children whose Order exceeds order, in start order. The result has a nil row,
// called a hole, where a child was deleted.
func (sv *supervisor) rowsAfter(order uint64) []*Child {
	rows := ordered.Rows(&sv.children)
	if order == 0 {
		return rows
	}
	i := sort.Search(len(rows), func(i int) bool {
		for rows[i] == nil { // the last row is never a hole
			i++
		}
		return rows[i].Order > order
	})
	return rows[i:]
}

// downTo iterates backwards from the operation's cursor, or the last child, to the given Order.
func (sv *supervisor) downTo(order uint64) iter.Seq[*Child] {
	rows := ordered.Rows(&sv.children)
	if cursor := sv.record.Op.Cursor; cursor != 0 {
		rows = rows[:len(rows)-len(sv.rowsAfter(cursor))]
	}
	return func(yield func(*Child) bool) {
		for _, c := range slices.Backward(rows) {
			if c != nil && (c.Order < order || !yield(c)) {
				return
			}
		}
	}
}

// inTransition reports whether an ordered supervisor has children that are starting, stopping or due to
// do either.
func (sv *supervisor) inTransition() bool {
	rec := sv.record
	if !rec.Spec.Strategy.InOrder() {
		return false
	}
	hasStartsAhead := sv.dues > 0 || rec.hasUnaddedChildren()
	return sv.busy() > 0 || hasStartsAhead || rec.stopsGroup() || rec.awaitsRollout()
}

// nextDue returns the first due child in start order, or nil.
func (sv *supervisor) nextDue() *Child {
	if sv.dues == 0 {
		return nil
	}
	for _, c := range sv.rowsAfter(max(sv.dueFrom, 1) - 1) {
		if c != nil && c.Due {
			return c
		}
	}
	panic("fsm: advance: a child that is due is not found")
}

// oneOffs returns the children that have one_off, in start order.
func (sv *supervisor) oneOffs() (commands []*Child) {
	for c := range sv.children.All() {
		if c.Spec.OneOff {
			commands = append(commands, c)
		}
	}
	return commands
}

// inStoppingGroup reports whether a child belongs to a stopping group, in which case its exit reason is
// ignored.
func (sv *supervisor) inStoppingGroup(c *Child) bool {
	return sv.record.stopsGroup() && c.Order >= sv.record.Op.Down
}

// ownArgs returns the args that a simple_one_for_one child adds to its template's.
func (sv *supervisor) ownArgs(c *Child) [][]byte {
	own, recorded := c.ownArgCount()
	if !recorded {
		own = len(c.Spec.Args) - len(sv.record.Spec.ChildTemplate.Args)
	}
	args := make([][]byte, 0, own)
	for _, a := range c.Spec.Args[len(c.Spec.Args)-own:] {
		args = append(args, a)
	}
	return args
}

// currentSpec returns the spec that a child starts with. An apply skips passive template children, of
// which there may be very many; they adopt the template when they stop being passive. An on-demand child
// on probation adopts the current template at each restart, so that it does not stay on the template of a
// failed apply.
func (sv *supervisor) currentSpec(c *Child) *sup.ChildSpec {
	inRollout := c.Step != nil || c.Part != partNone
	retries := c.OnDemand && c.Probation && c.Phase == Unplaced && !inRollout
	if !c.passive() && !retries || !sv.record.hasTemplate() {
		return c.Spec
	}
	return new(sv.record.governingSpec().ChildTemplate.Make(c.Key.Child, sv.ownArgs(c)))
}
