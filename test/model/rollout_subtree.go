package model

import (
	"cmp"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// nested reports whether the parent's rollout continues in s (S56).
func (s *Sup) nested() bool { return s.up != nil && s.up.in(stepNested) }

func (ch *Child) canRollInside() bool {
	if !ch.isSup() || ch.State != Running || ch.own.Op == stopping {
		return false
	}
	return !ch.own.inOrder() || !slices.ContainsFunc(ch.own.Children, func(x *Child) bool {
		return (x.due || x.State == Wanted) && x.notBefore != 0 || x.lacksNode()
	})
}

// subtreesToRoll returns the new specs of the sub-supervisors that are updated from within.
func (s *Sup) subtreesToRoll(next sup.Spec, parts map[*Child]part) map[*Child]*sup.ChildSpec {
	subtrees, affected := map[*Child]*sup.ChildSpec{}, 0
	for _, ch := range s.Children {
		if parts[ch] != "" && ch.then != terminate {
			affected++
		}
	}
	for _, spec := range next.Children {
		switch ch := s.child(spec.ID); {
		case ch == nil || ch.then == terminate:
			affected++
		case parts[ch] == replaced && ch.canRollInside() && spec.Supervisor != nil &&
			spec.Supervisor.Strategy == ch.own.Spec.Strategy && spec.Restart == ch.Spec.Restart && spec.Significant == ch.Spec.Significant:
			subtrees[ch] = &spec
		}
	}
	if s.inOrder() && (affected > 1 || s.stuck()) {
		return nil
	}
	return subtrees
}

// lagsBehind reports whether a failed rollout left a subtree different from its stored spec.
func (ch *Child) lagsBehind(parent *sup.Spec) bool {
	if !ch.isSup() || ch.State != Running || !ch.own.partial {
		return false
	}
	_, same := ch.own.differences(subManifest(parent, &ch.Spec))
	return !same
}

func subManifest(parent *sup.Spec, child *sup.ChildSpec) sup.Spec {
	m := *child.Supervisor
	m.Selector = cmp.Or(m.Selector, parent.Selector)
	return m
}

func (s *Sup) beginSubtree(ch *Child, t *turn) bool {
	if ch.own.Op != idle {
		return false
	}
	ch.turn, ch.step.state, ch.own.partial = t, stepNested, true
	if ch.own.apply("", subManifest(cmp.Or(s.change.next, &s.Spec), ch.step.subtree)); ch.own.Op == idle {
		ch.own.finishSubtree("")
	}
	ch.own.touch()
	return true
}

// finishSubtree updates the spec from which the parent would restart s.
func (s *Sup) finishSubtree(code sup.Code) {
	if !s.nested() {
		return
	}
	ch, target := s.up, s.up.step.subtree
	ch.turn, ch.step = nil, nil
	if ch.sup.touch(); code == "" {
		ch.Spec, s.partial = *target, false
		return
	}
	ch.Spec.Supervisor = s.completed(*ch.Spec.Supervisor, *target.Supervisor)
	ch.sup.failRollout(code)
}

// completed returns the manifest that has only the completed replacements of a failed rollout.
func (s *Sup) completed(old, target sup.Spec) *sup.Spec {
	if s.change.adopted {
		old, target = target, old
	}
	current := map[sup.ChildID]sup.ChildSpec{}
	for _, spec := range old.Children {
		if slices.ContainsFunc(target.Children, func(x sup.ChildSpec) bool { return x.ID == spec.ID }) {
			current[spec.ID] = spec
		}
	}
	for _, ch := range s.Children {
		if ch.part != begins {
			current[ch.Spec.ID] = ch.Spec
		} else if ch.was != nil {
			current[ch.was.spec.ID] = ch.was.spec
		}
	}
	m := settings(old)
	for _, spec := range slices.Concat(old.Children, target.Children) {
		if now, ok := current[spec.ID]; ok {
			m.Children = append(m.Children, now)
			delete(current, spec.ID)
		}
	}
	return &m
}
