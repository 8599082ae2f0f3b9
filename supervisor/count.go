package supervisor

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Limits on ChildSpec.Count.
const (
	MaxCount       = 10_000  // replicas per child spec
	maxCounted     = 100_000 // replicas per manifest
	maxCountedArgs = 8 << 20 // total bytes of args across those replicas

	// maxCountedBytes bounds the specs of those replicas, beyond ordinarySpec bytes each.
	maxCountedBytes = 32 << 20
	ordinarySpec    = 256
)

// Prepared validates s and returns it with defaults filled in and counts expanded into replicas.
// Error locations refer to the unexpanded manifest.
func (s Spec) Prepared() (Spec, []FieldError) {
	s = s.WithDefaults()
	if wrong := s.Validate(); len(wrong) > 0 {
		return s, wrong
	}
	return s.counted(), nil
}

// Prepared is like Spec.Prepared for a child that is added to a running supervisor.
func (c ChildSpec) Prepared() (ChildSpec, []FieldError) {
	c = c.WithDefaults()
	if wrong := c.Validate(); len(wrong) > 0 {
		return c, wrong
	}
	if c.Supervisor != nil {
		c.Supervisor = new(c.Supervisor.counted())
	}
	return c, nil
}

// counted expands each child that has a count into its replicas.
func (s Spec) counted() Spec {
	if !s.counts() {
		return s
	}
	s.EmptySets = slices.Clone(s.EmptySets)
	children := make([]ChildSpec, 0, len(s.Children))
	for index, c := range s.Children {
		if c.Count != nil && *c.Count == 0 {
			s.EmptySets = append(s.EmptySets, newEmptySet(index, c))
			continue // no limit applies to its subtree, so it must not be expanded
		}
		if c.Supervisor != nil {
			tree := c.Supervisor.counted()
			c.Supervisor = &tree
		}
		if c.Count == nil {
			children = append(children, c)
			continue
		}
		n := *c.Count
		c.Count, children = nil, slices.Grow(children, n)
		for i := range n {
			one := c
			one.ID, one.ReplicaOf = c.ID.nth(i+1), c.ID
			if c.Port != 0 {
				one.Port += i
			}
			children = append(children, one)
		}
	}
	s.Children = children
	return s
}

// counts reports whether a manifest has a count anywhere.
func (s Spec) counts() bool {
	for _, c := range s.Children {
		if c.Count != nil || c.Supervisor != nil && c.Supervisor.counts() {
			return true
		}
	}
	return false
}

// nth returns the ID of the nth replica.
func (id ChildID) nth(n int) ChildID { return id + "." + ChildID(strconv.Itoa(n)) }

// nthOf is the inverse of nth. n is 0 if id does not have the form of a replica ID.
func (id ChildID) nthOf() (of ChildID, n int) {
	set, digits, _ := strings.CutLast(string(id), ".")
	of = ChildID(set)
	if n, _ = strconv.Atoi(digits); n < 1 || of.nth(n) != id {
		return "", 0
	}
	return of, n
}

func (v *validator) count(at string, c ChildSpec) {
	n := 1
	switch {
	case c.Count != nil:
		n = *c.Count
	case v.copies == 1:
		return
	}
	switch {
	case n < 0 || n > MaxCount:
		v.add(at+"count", "%d is not between 0 and %d", n, MaxCount)
		return
	case c.Count != nil && n > 0 && c.ID.Valid() && !c.ID.nth(n).Valid():
		v.add(at+"id", "the IDs of the %d replicas, %s.1 to %s.%d, would be longer than %d bytes", n, c.ID, c.ID, n, MaxChildID)
	}
	if n == 0 && v.copies > 1 { // every copy of the supervisor stores the unexpanded spec as an EmptySet
		whole, _ := json.Marshal(c) // invalid args are reported separately
		v.countedBytes += v.copies * v.depth * len(whole)
	}
	n *= v.copies
	v.counted += n
	for _, a := range c.Args {
		v.countedArgs += n * len(a)
	}
	if v.counted > maxCounted {
		v.add(at+"count", "the counts add up to more than %d children; split them across several manifests", maxCounted)
		v.counted = math.MinInt // report only once
	}
	if v.countedArgs > maxCountedArgs {
		v.add(at+"count", "the args of all replicas add up to more than %d bytes; move large values into a file", maxCountedArgs)
		v.countedArgs, v.countedBytes = math.MinInt, math.MinInt
	}
	// Each enclosing supervisor stores the spec of its whole subtree.
	v.countedBytes += n * v.depth * max(0, c.ownSize()-ordinarySpec)
	if v.countedBytes > maxCountedBytes {
		v.add(at+"count", "the specs of all replicas exceed the limit of %s; lower the count or shorten the spec", Size(maxCountedBytes))
		v.countedBytes = math.MinInt
	}
}

// sets validates the fields that Prepared fills in, because a Go program can set them too. ids holds
// the position of each child.
func (v *validator) sets(at string, s Spec, ids map[ChildID]int) {
	for i, c := range s.Children {
		if c.ReplicaOf == "" {
			continue
		}
		of, _ := c.ID.nthOf()
		switch j, taken := ids[c.ReplicaOf]; {
		case of != c.ReplicaOf || c.Count != nil:
			v.add(fmt.Sprintf("%schildren[%d].id", at, i),
				"%q is not a replica of %q; leave ReplicaOf empty and set count", c.ID, c.ReplicaOf)
		case taken:
			v.add(fmt.Sprintf("%schildren[%d].id", at, j), "duplicate id %q: already used by a replica set", of)
		}
	}
	for _, e := range s.EmptySets {
		if _, taken := ids[e.Spec.ID]; taken || e.Index < 0 || e.Spec.PerNode || !e.Spec.ID.Valid() {
			v.add(at+"children", "invalid empty replica set %q; leave EmptySets empty and set count to 0", e.Spec.ID)
		}
	}
}

// ownSize returns the encoded size of c, without the children of a sub-supervisor.
func (c ChildSpec) ownSize() int {
	if c.Supervisor != nil {
		c.Supervisor = new(*c.Supervisor)
		c.Supervisor.Children = nil
	}
	b, _ := json.Marshal(c) // invalid args are reported separately
	return len(b)
}

// copiesOf returns the number of instances of sub-supervisor c, given the enclosing counts.
func (v *validator) copiesOf(c ChildSpec) int {
	if c.Count == nil {
		return v.copies
	}
	return min(v.copies*max(0, min(*c.Count, MaxCount)), maxCounted+1)
}
