package supervisor

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
)

// Clone returns a deep copy of c.
func (c ChildSpec) Clone() ChildSpec {
	if c.Args != nil {
		args := make([]json.RawMessage, len(c.Args))
		for i, a := range c.Args {
			args[i] = bytes.Clone(a)
		}
		c.Args = args
	}
	c.Selector, c.ShutdownTimeout, c.InitTimeout, c.Backoff = clone(c.Selector), clone(c.ShutdownTimeout), clone(c.InitTimeout), clone(c.Backoff)
	c.Require, c.Names, c.Count = maps.Clone(c.Require), slices.Clone(c.Names), clone(c.Count)
	c.ReplaceAfter, c.Schedule = clone(c.ReplaceAfter), clone(c.Schedule)
	c.After, c.Update, c.FlatCommand = slices.Clone(c.After), c.Update.clone(), clone(c.FlatCommand)
	if c.Supervisor != nil {
		tree := c.Supervisor.Clone()
		c.Supervisor = &tree
	}
	return c
}

// Clone returns a deep copy of s.
func (s Spec) Clone() Spec {
	s.Selector, s.Intensity = clone(s.Selector), clone(s.Intensity)
	if s.Children != nil {
		children := make([]ChildSpec, len(s.Children))
		for i, c := range s.Children {
			children[i] = c.Clone()
		}
		s.Children = children
	}
	s.EmptySets = slices.Clone(s.EmptySets)
	for i, empty := range s.EmptySets {
		s.EmptySets[i].Spec = empty.Spec.Clone()
	}
	if s.ChildTemplate != nil {
		template := s.ChildTemplate.Clone()
		s.ChildTemplate = &template
	}
	return s
}

func (u *Update) clone() *Update {
	if u = clone(u); u != nil {
		u.MaxParallel = clone(u.MaxParallel)
	}
	return u
}

func clone[T any](p *T) *T {
	if p == nil {
		return nil
	}
	v := *p
	return &v
}
