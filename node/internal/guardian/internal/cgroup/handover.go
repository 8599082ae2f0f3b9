//go:build linux

package cgroup

import (
	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/internal/host/inplace"
	sup "github.com/supnode/supnode/supervisor"
)

// SavedTree is a Tree in a handover.
type SavedTree struct {
	Dir, Why    string
	Controllers []string
	Last        uint64
}

// Save returns the state of the tree.
func (g *Tree) Save() SavedTree {
	return SavedTree{Dir: g.dir, Why: g.why, Controllers: g.controllers, Last: g.last.Load()}
}

// Restore is like Open, but leaves the existing cgroups as they are.
func (s SavedTree) Restore(log hclog.Logger) *Tree {
	g := &Tree{dir: s.Dir, why: s.Why, controllers: s.Controllers, log: log}
	g.last.Store(s.Last)
	return g
}

// SavedGroup is a Group in a handover.
type SavedGroup struct {
	Dir    string
	Limits sup.Limits
	FD     inplace.FD
}

// Save returns nil if c is nil.
func (c *Group) Save(h *inplace.Handover) *SavedGroup {
	if c == nil {
		return nil
	}
	return &SavedGroup{Dir: c.dir, Limits: c.limits, FD: h.KeepFD(c.fd)}
}

// Restore returns nil if s is nil.
func (s *SavedGroup) Restore(h *inplace.Handover, log hclog.Logger) *Group {
	if s == nil {
		return nil
	}
	return &Group{dir: s.Dir, limits: s.Limits, fd: h.TakeFD(s.FD), log: log}
}

// NumberAfter makes the names of new cgroups end in numbers above last.
func (g *Tree) NumberAfter(last uint64) { g.last.Store(last) }
