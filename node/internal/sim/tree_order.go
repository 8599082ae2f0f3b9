package sim

import sup "github.com/supnode/supnode/supervisor"

// A sub-supervisor has no process. For ordering, it starts with its first initial child and ends
// with its last child.

// siblingTreeRuns returns the running children of a child's sibling subtrees, each with the root of its
// subtree.
func (g *ledger) siblingTreeRuns(parent *clientSupervisor, of sup.Key) (lives []*life, trees []*clientChild) {
	for _, k := range parent.kids {
		if k.spec.Supervisor == nil || k.key == of {
			continue
		}
		for _, leaf := range g.below(k) {
			for _, o := range leaf.live {
				if o.counts() {
					lives, trees = append(lives, o), append(trees, k)
				}
			}
		}
	}
	return lives, trees
}

// above returns the client's records of a subtree and its parent, or nil if there is no parent or
// either has a request in progress.
func (g *ledger) above(tree *clientSupervisor) (parent *clientSupervisor, as *clientChild) {
	key, below := tree.name.Parent()
	if !below {
		return nil, nil
	}
	parent, as = g.supervisorOf(key.Supervisor), g.childOf(key)
	if parent == nil || as == nil || parent.changing || parent.changed > 0 || as.hands > 0 || as.handed > 0 || g.w.raft.epoch > 0 {
		return nil, nil
	}
	return parent, as
}

// initial reports whether a run is the child's first since its tree started.
func (g *ledger) initial(l *life) bool {
	x := g.windows.newestOf(l.key.Supervisor)
	if x == nil || l.inc.Index < x.created {
		return false
	}
	for _, inc := range g.fact(l.key).incarnations {
		if inc.Index >= x.created && inc.Less(l.inc) {
			return false
		}
	}
	return true
}

// startsAmongTrees checks start order across subtrees under a group strategy (I6, S10). No sibling
// subtree may be starting, no later one may be running during a restart, and no earlier sibling may
// be missing.
func (g *ledger) startsAmongTrees(l *life) {
	parent, mine, of := g.supervisorOf(l.key.Supervisor), g.childOf(l.key), l.key
	check := func() {
		lives, trees := g.siblingTreeRuns(parent, of)
		for i, o := range lives {
			if !o.inited && g.initial(o) {
				g.w.fail("I6", "%s %s starts on %s while the tree %s starts: the init of %s %s has not returned", l.key, l.inc, l.h.name, trees[i].key, o.key, o.inc)
			}
		}
		g.w.stats.Levels += len(lives)
	}
	if parent != nil && mine != nil && parent.spec.Strategy.InOrder() && !parent.changing && parent.changed == 0 && g.w.raft.epoch == 0 {
		check()
	}
	if parent == nil || !g.initial(l) {
		return
	}
	if parent, mine = g.above(parent); parent == nil || !parent.spec.Strategy.InOrder() {
		return
	}
	of = mine.key
	check()
	for _, k := range parent.kids { // workers only
		for _, o := range g.fact(k.key).live {
			if o.counts() && !o.inited {
				g.w.fail("I6", "%s %s starts on %s before the init of its tree's sibling %s %s has returned", l.key, l.inc, l.h.name, o.key, o.inc)
			}
		}
	}
}

// stopsAmongTrees checks stop order across subtrees (I6). When a child stops with its group,
// supervisor or parent, everything after it must have stopped.
func (g *ledger) stopsAmongTrees(l *life) {
	f, mine := g.supervisorOf(l.key.Supervisor), g.childOf(l.key)
	behind := func(parent *clientSupervisor, mine *clientChild) {
		lives, trees := g.siblingTreeRuns(parent, mine.key)
		for i, o := range lives {
			if later(trees[i], mine) {
				g.w.fail("I6", "%s %s is asked to stop on %s while %s %s is running in the later tree %s", l.key, l.inc, l.h.name, o.key, o.inc, trees[i].key)
			}
		}
		g.w.stats.Levels += len(lives)
	}
	behind(f, mine)
	x := g.windows.newestOf(f.name)
	if f.spec.Strategy == sup.OneForOne && x != nil && x.status == sup.StatusRunning && g.w.raft.epoch == 0 {
		g.w.fail("S7", "%s %s is asked to stop on %s without a request while its supervisor is running", l.key, l.inc, l.h.name)
	}
	parent, tree := g.above(f)
	if parent == nil || x == nil || x.status != sup.StatusStopping || x.over != (mark{}) || !x.up { // a failed start is rolled back
		return
	}
	behind(parent, tree)
	for _, k := range parent.kids {
		for _, o := range g.fact(k.key).live {
			if o.counts() && later(k, tree) {
				g.w.fail("I6", "%s %s is asked to stop on %s with its tree while the later sibling %s %s is running", l.key, l.inc, l.h.name, o.key, o.inc)
			}
		}
	}
}
