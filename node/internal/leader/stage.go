package leader

import (
	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// Manifest is a request with a manifest that is too large for one entry.
type Manifest struct {
	request     fsm.Command
	children    []sup.ChildSpec // flattened in preorder
	levels      []byte          // depth of each child; nil if all are direct children
	maxChildren int             // the most children in one part
}

// Split prepares a request for staging if its manifest exceeds one entry or has more than
// maxChildren children. It returns nil if the request can be proposed as it is.
func Split(c fsm.Command, maxChildren int) *Manifest {
	spec := manifestOf(&c)
	canStage := spec != nil && c.Request != nil && c.Request.Key != ""
	if !canStage || fitsOneEntry(spec, maxChildren) {
		return nil
	}
	m := &Manifest{request: c, maxChildren: maxChildren}
	if countChildren(spec) == len(spec.Children) {
		m.children = spec.Children
	} else {
		m.flatten(spec.Children, 0)
	}
	return m
}

// fitsOneEntry reports whether a manifest is small enough to be proposed without staging.
func fitsOneEntry(spec *sup.Spec, maxChildren int) bool {
	return countChildren(spec) <= maxChildren && sizeOf(spec) <= MaxEntryBytes
}

func (m *Manifest) flatten(children []sup.ChildSpec, level byte) {
	for _, child := range children {
		var below []sup.ChildSpec
		if child.Supervisor != nil {
			own := *child.Supervisor
			below, own.Children, child.Supervisor = own.Children, nil, &own
		}
		m.children, m.levels = append(m.children, child), append(m.levels, level)
		m.flatten(below, level+1)
	}
}

// Next returns the next command to propose: the next unstaged part, or finally the request without
// its children.
func (m *Manifest) Next(st *fsm.State) fsm.Command {
	staged := st.Staged(m.request.Request.Key)
	if _, _, known := st.Outcome(m.request.Request.Key); known || staged >= len(m.children) {
		return m.finalRequest()
	}
	n, size := 0, 0
	for rest := m.children[staged:]; n < min(len(rest), m.maxChildren); n++ {
		if size += sizeOf(&rest[n]); n > 0 && size > MaxEntryBytes {
			break
		}
	}
	part := fsm.Stage{After: staged, Of: len(m.children), Children: m.children[staged : staged+n]}
	if m.levels != nil {
		part.Levels = m.levels[staged : staged+n]
	}
	return fsm.Command{Request: m.request.Request, Stage: &part}
}

func (m *Manifest) finalRequest() fsm.Command {
	c := m.request
	if c.StartSupervisor != nil {
		start := *c.StartSupervisor
		start.Spec.Children, start.Staged = nil, len(m.children)
		c.StartSupervisor = &start
	} else {
		apply := *c.ApplyManifest
		apply.Spec.Children, apply.Staged = nil, len(m.children)
		c.ApplyManifest = &apply
	}
	return c
}

func manifestOf(c *fsm.Command) *sup.Spec {
	switch {
	case c.StartSupervisor != nil:
		return &c.StartSupervisor.Spec
	case c.ApplyManifest != nil:
		return &c.ApplyManifest.Spec
	}
	return nil
}

// countChildren returns how many children a manifest has, at any depth.
func countChildren(s *sup.Spec) int {
	n := len(s.Children)
	for i := range s.Children {
		if sub := s.Children[i].Supervisor; sub != nil {
			n += countChildren(sub)
		}
	}
	return n
}
