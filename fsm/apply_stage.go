package fsm

import (
	"bytes"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// A manifest that is too large for one entry is uploaded in parts (F1). They are stored under the
// request's key and have no effect until the request itself commits. A retry resumes the upload,
// also under another leader. An upload expires after a minute without progress.

// Staged returns the number of children staged under a key.
func (s *State) Staged(key string) int {
	if g := s.staged.Get(key); g != nil {
		return len(g.Children)
	}
	return 0
}

// Refusal returns the result and true if a manifest would be refused now, so that it need not be
// staged.
func (s *State) Refusal(c *Command) (Result, bool) {
	var p *sup.Problem
	switch {
	case c.Request != nil && s.requests.get(c.Request.Key) != nil:
	case c.StartSupervisor != nil:
		if s.createdOnce(c.StartSupervisor) {
			return stale(), true
		}
		p = s.mayStart(&c.StartSupervisor.Spec)
	case c.ApplyManifest != nil:
		spec := &c.ApplyManifest.Spec
		if sv := s.supervisors.Get(spec.Name); sv != nil && sv.record.Status != sup.StatusStopped {
			p = s.mayApply(sv, spec)
		} else {
			p = s.mayStart(spec)
		}
	}
	return refused(p), p != nil
}

func (tx *txn) stage(r *Request, c *Stage) Result {
	if r == nil || r.Key == "" {
		return stale()
	}
	if res, known := tx.knownResult(r); known {
		return res
	}
	g := tx.staged.Get(r.Key)
	switch {
	case c.After != tx.Staged(r.Key):
		return stale()
	case g == nil && tx.staged.Len() >= MaxStaged:
		return refused(busy("too many large manifests are being uploaded; try again in a moment", MaxStaged))
	case g == nil:
		g = &staged{Key: r.Key, Hash: r.Hash, Children: make([]sup.ChildSpec, 0, max(min(c.Of, MaxChildren), 0))}
		tx.staged.Add(g)
	case !bytes.Equal(g.Hash, r.Hash):
		return refused(keyReused())
	}
	more := *g
	if len(c.Levels) > 0 && len(more.Levels) == 0 {
		more.Levels = make([]byte, len(more.Children))
	}
	more.Children, more.Heard = append(more.Children, c.Children...), tx.clock
	more.Levels = append(more.Levels, c.Levels...)
	if len(more.Levels) > 0 && len(more.Levels) < len(more.Children) {
		more.Levels = append(more.Levels, make([]byte, len(more.Children)-len(more.Levels))...)
	}
	tx.staged.Set(&more)
	return Result{Status: OK}
}

// expireStaged discards abandoned uploads of large manifests.
func (tx *txn) expireStaged() {
	if tx.staged.Len() == 0 {
		return
	}
	for _, g := range slices.Collect(tx.staged.All()) {
		if tx.clock-g.Heard > stagedLife {
			tx.staged.Delete(g.Key)
		}
	}
}

// withStaged returns c with its staged children, or nil if the staged parts do not match it.
func (s *State) withStaged(c *Command) *Command {
	n, spec := 0, sup.Spec{}
	switch {
	case c.StartSupervisor != nil:
		n, spec = c.StartSupervisor.Staged, c.StartSupervisor.Spec
	case c.ApplyManifest != nil:
		n, spec = c.ApplyManifest.Staged, c.ApplyManifest.Spec
	}
	if n == 0 {
		return c
	}
	if c.Request == nil || s.Staged(c.Request.Key) != n {
		return nil
	}
	g, w := s.staged.Get(c.Request.Key), *c
	if !bytes.Equal(g.Hash, c.Request.Hash) {
		return nil
	}
	spec.Children = g.Children
	if len(g.Levels) > 0 {
		spec.Children, _ = nest(g.Children, g.Levels, 0)
	}
	if start := c.StartSupervisor; start != nil {
		w.StartSupervisor = new(*start)
		w.StartSupervisor.Spec, w.StartSupervisor.Staged = spec, 0
	} else {
		a := c.ApplyManifest
		w.ApplyManifest = &ApplyManifest{Spec: spec, Home: a.Home, IfMatch: a.IfMatch, Scaled: a.Scaled, Force: a.Force}
	}
	return &w
}

// nest rebuilds a tree from a flattened list. It returns the children of one level and the number
// of items consumed.
func nest(all []sup.ChildSpec, levels []byte, level byte) (children []sup.ChildSpec, n int) {
	for n < len(all) && levels[n] >= level {
		child := all[n]
		n++
		below, k := nest(all[n:], levels[n:], level+1)
		n += k
		if k > 0 && child.Supervisor != nil {
			own := *child.Supervisor
			own.Children, child.Supervisor = below, &own
		}
		children = append(children, child)
	}
	return children, n
}
