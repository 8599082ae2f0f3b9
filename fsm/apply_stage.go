package fsm

import (
	"bytes"
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
	sup "github.com/supnode/supnode/supervisor"
)

// A manifest that is too large for one entry is uploaded in parts (F1). They are stored under the
// request's key and have no effect until the request itself commits. A retry resumes the upload,
// also under another leader. An upload expires after a minute without progress.

// Staged returns the number of children staged under a key.
func (s *State) Staged(key string) int {
	if upload := s.staged.Get(key); upload != nil {
		return len(upload.Children)
	}
	return 0
}

// Refusal returns the result and true if a manifest would be refused now, so that it need not be
// staged.
func (s *State) Refusal(c *Command) (Result, bool) {
	var p *sup.Problem
	switch {
	case c.Request != nil && s.requests.get(c.Request.Key) != nil: // a retry gets the recorded outcome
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

// stage appends one part to the upload of the request r.
func (tx *txn) stage(r *Request, c *Stage) Result {
	if r == nil || r.Key == "" {
		return stale()
	}
	if res, known := tx.knownResult(r); known {
		return res
	}
	upload := tx.staged.Get(r.Key)
	switch {
	case c.After != tx.Staged(r.Key): // the part is repeated or out of order
		return stale()
	case upload == nil && tx.staged.Len() >= maxStaged:
		return refused(busy("too many large manifests are being uploaded; try again in a moment", maxStaged))
	case upload == nil:
		upload = &staged{Key: r.Key, Hash: r.Hash, Children: make([]sup.ChildSpec, 0, max(min(c.Of, maxChildren), 0))}
		ordered.Add(&tx.staged, upload)
	case !bytes.Equal(upload.Hash, r.Hash):
		return refused(keyReused())
	}
	extended := *upload
	// Levels stays empty while all children are at the top level. Once a part has nested children, the
	// parts without Levels are padded with zeros.
	if len(c.Levels) > 0 && len(extended.Levels) == 0 {
		extended.Levels = make([]byte, len(extended.Children))
	}
	extended.Children, extended.Heard = append(extended.Children, c.Children...), tx.clock
	extended.Levels = append(extended.Levels, c.Levels...)
	if len(extended.Levels) > 0 && len(extended.Levels) < len(extended.Children) {
		extended.Levels = append(extended.Levels, make([]byte, len(extended.Children)-len(extended.Levels))...)
	}
	ordered.Set(&tx.staged, &extended)
	return Result{Status: OK}
}

// expireStaged discards abandoned uploads of large manifests.
func (tx *txn) expireStaged() {
	if tx.staged.Len() == 0 {
		return
	}
	for _, upload := range slices.Collect(tx.staged.All()) {
		if tx.clock-upload.Heard > stagedLife {
			ordered.Delete(&tx.staged, upload.Key)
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
	if n == 0 { // no children were sent ahead
		return c
	}
	if c.Request == nil || s.Staged(c.Request.Key) != n {
		return nil
	}
	upload, whole := s.staged.Get(c.Request.Key), *c
	if !bytes.Equal(upload.Hash, c.Request.Hash) {
		return nil
	}
	spec.Children = upload.Children
	if len(upload.Levels) > 0 {
		spec.Children, _ = nest(upload.Children, upload.Levels, 0)
	}
	if start := c.StartSupervisor; start != nil {
		whole.StartSupervisor = new(*start)
		whole.StartSupervisor.Spec, whole.StartSupervisor.Staged = spec, 0
	} else {
		a := c.ApplyManifest
		whole.ApplyManifest = &ApplyManifest{Spec: spec, Home: a.Home, IfMatch: a.IfMatch, Scaled: a.Scaled, Force: a.Force}
	}
	return &whole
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
