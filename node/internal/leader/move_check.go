package leader

import (
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// MaxChecks bounds the commands in one CheckStarts.
	MaxChecks = 200
	// checkLifetime is how long results are reused, so a program installed later is noticed.
	checkLifetime = 5e9
	// maxImageWait bounds how long moves wait for a target to pull images. A pull may take that long.
	maxImageWait = Instant(30 * time.Minute)
)

// CheckStarts asks the targets of moves whether they can start the commands (S58). StartsChecked
// follows in bounded time. At most one is outstanding.
type CheckStarts struct{ Starts []fsm.Start }

// StartsChecked carries the result of CheckStarts: for each start, whether all its nodes refused.
type StartsChecked struct{ Unfit []bool }

func (CheckStarts) leaderAction()  {}
func (StartsChecked) leaderEvent() {}

// moveChecks caches verdicts by command and targets.
type moveChecks struct {
	verdicts map[string]verdict // verdictWait while the check is in batch
	expires  Instant            // when verdicts is discarded
	batch    []fsm.Start        // the checks of the next or the outstanding CheckStarts
	keys     []string           // the key in verdicts of each check in batch
	sent     bool               // batch is outstanding, so nothing may be added to it
}

// dependsOnNode reports whether a child's start can fail for a reason that only the target knows:
// the child is a command or needs secrets.
func dependsOnNode(spec *sup.ChildSpec) bool {
	return spec.Behavior == sup.ExecBehavior || len(spec.Secrets) > 0
}

// checkTargets is like checkStart, but also waits until a target that can start c has its image. A node that has
// just become eligible is still pulling, and its pull may fail.
func (m *Machine) checkTargets(c *fsm.Child, targets []sup.Candidate) verdict {
	if v := m.checkStart(c, targets); v != verdictMove || !m.mayWaitForImage(c) {
		return v
	}
	for _, source := range c.Spec.Images() {
		if !source.Image.Pinned() { // it is pulled at each start
			continue
		}
		targets = slices.DeleteFunc(slices.Clone(targets), func(t sup.Candidate) bool {
			return m.awaitsPull(m.moves.departures[c.Node], t.Name, source.Image)
		})
		if len(targets) == 0 || m.checkStart(c, targets) != verdictMove {
			return verdictWait
		}
	}
	return verdictMove
}

// mayWaitForImage reports whether c is a running command whose node is in no hurry to stop it.
func (m *Machine) mayWaitForImage(c *fsm.Child) bool {
	if m.cfg.HasImage == nil || c.Spec.Behavior != sup.ExecBehavior || c.Phase != fsm.Running {
		return false
	}
	v := m.members[c.Node]
	return !v.leaving && !v.restarting && !m.st.Node(c.Node).Leaving()
}

// awaitsPull reports whether the moves of d wait for a target to pull an image. The first such wait starts the
// target's maxImageWait.
func (m *Machine) awaitsPull(d *departure, target sup.NodeName, image sup.Image) bool {
	if m.cfg.HasImage(target, image) {
		return false
	}
	if d.pullsDue[target] == 0 {
		d.pullsDue[target] = m.now + maxImageWait
	}
	return m.now < d.pullsDue[target]
}

// checkStart returns verdictUnfit if no target can start c, verdictWait while that is being
// checked, and otherwise verdictMove.
func (m *Machine) checkStart(c *fsm.Child, targets []sup.Candidate) verdict {
	if !m.cfg.ChecksStarts || !dependsOnNode(c.Spec) || c.Phase != fsm.Running {
		return verdictMove
	}
	ch := &m.checks
	if len(ch.batch) == 0 && (ch.verdicts == nil || m.now >= ch.expires) {
		*ch = moveChecks{verdicts: map[string]verdict{}, expires: never}
	}
	key := fmt.Appendf(nil, "%s %q %t", c.Spec.Args, c.Spec.Secrets, c.Spec.HasPort()) // fmt sorts maps
	for _, t := range targets {
		key = append(append(key, 0), t.Name...)
	}
	if v, ok := ch.verdicts[string(key)]; ok {
		return v
	}
	if !ch.sent && len(ch.batch) < MaxChecks {
		start := fsm.Start{Key: c.Key, Spec: &sup.ChildSpec{Behavior: c.Spec.Behavior, Args: c.Spec.SpawnArgs(), Secrets: c.Spec.Secrets}}
		for _, t := range targets {
			start.Nodes = append(start.Nodes, m.st.Node(t.Name))
		}
		ch.batch, ch.keys, ch.verdicts[string(key)] = append(ch.batch, start), append(ch.keys, string(key)), verdictWait
	}
	return verdictWait
}

func (m *Machine) sendChecks() {
	if ch := &m.checks; !ch.sent && len(ch.batch) > 0 {
		ch.sent = true
		m.emit(CheckStarts{Starts: ch.batch})
	}
}

func (m *Machine) startsChecked(ev StartsChecked) {
	ch := &m.checks
	for i, key := range ch.keys {
		if ch.verdicts[key] = verdictMove; ev.Unfit[i] {
			ch.verdicts[key] = verdictUnfit
		}
	}
	ch.batch, ch.keys, ch.sent, ch.expires = nil, nil, false, m.now+checkLifetime
	m.rescanMoves()
}
