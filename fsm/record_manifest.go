package fsm

import (
	"bytes"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/supnode/supnode/internal/format/fastcbor"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// packReplicas replaces each run of consecutive, equal replicas in an expanded manifest by its first
// replica, to save space in revisions. lengths has the run length of every remaining child, in preorder,
// or is nil if nothing was packed. Unlike Spec.Collapsed it is lossless, also for sets with gaps or
// differing replicas.
func packReplicas(spec *sup.Spec) (packed *sup.Spec, lengths []int) {
	if !hasReplicas(spec) {
		return spec, nil
	}
	var pack func(sup.Spec) *sup.Spec
	pack = func(s sup.Spec) *sup.Spec {
		rest := s.Children
		for s.Children = nil; len(rest) > 0; {
			first, n := rest[0], runLength(rest)
			lengths = append(lengths, n)
			if first.Supervisor != nil {
				first.Supervisor = pack(*first.Supervisor)
			}
			s.Children, rest = append(s.Children, first), rest[n:]
		}
		return &s
	}
	packed = pack(*spec)
	return packed, lengths
}

// unpackReplicas reverses packReplicas.
func unpackReplicas(packed *sup.Spec, lengths []int) *sup.Spec {
	if len(lengths) == 0 {
		return packed
	}
	var unpack func(sup.Spec) *sup.Spec
	unpack = func(s sup.Spec) *sup.Spec {
		firsts := s.Children
		s.Children = nil
		for _, first := range firsts {
			n := lengths[0]
			lengths = lengths[1:]
			if first.Supervisor != nil {
				first.Supervisor = unpack(*first.Supervisor)
			}
			s.Children = append(slices.Grow(s.Children, n), first)
			for i := 1; i < n; i++ {
				s.Children = append(s.Children, laterReplica(first, i))
			}
		}
		return &s
	}
	return unpack(*packed)
}

func hasReplicas(spec *sup.Spec) bool {
	for i := range spec.Children {
		if c := &spec.Children[i]; c.ReplicaOf != "" || c.Supervisor != nil && hasReplicas(c.Supervisor) {
			return true
		}
	}
	return false
}

// runLength returns how many leading children laterReplica can derive from the first.
func runLength(children []sup.ChildSpec) int {
	var specs specComparer
	var want sup.ChildSpec
	n := 1
	for ; n < len(children) && children[0].ReplicaOf != ""; n++ {
		want = laterReplica(children[0], n)
		if want.ID != children[n].ID || !specs.equal(&want, &children[n]) {
			break
		}
	}
	return n
}

// laterReplica returns the spec of replica 1+offset, given that of replica 1.
func laterReplica(c sup.ChildSpec, offset int) sup.ChildSpec {
	c.ID = c.ReplicaOf + "." + sup.ChildID(strconv.Itoa(1+offset))
	if c.Port != 0 {
		c.Port += offset
	}
	return c
}

// specComparer compares specs by their encoding, so that a snapshot round trip cannot change the
// result. It reuses its buffers.
type specComparer struct{ a, b []byte }

func (c *specComparer) equal(a, b *sup.ChildSpec) bool {
	var errA, errB error
	c.a, errA = fastcbor.Append(c.a[:0], a)
	c.b, errB = fastcbor.Append(c.b[:0], b)
	return errA == nil && errB == nil && bytes.Equal(c.a, c.b)
}

// keySet is a set of paths in a tree.
type keySet map[sup.Key]bool

// add adds the children that spec, which may be nil, declares at any depth.
func (set keySet) add(n sup.Name, spec *sup.Spec) keySet {
	for i := 0; spec != nil && i < len(spec.Children); i++ {
		c := &spec.Children[i]
		set[sup.Key{Supervisor: n, Child: c.ID}] = true
		if c.Supervisor != nil {
			set.add(n.Sub(c.ID), c.Supervisor)
		}
	}
	return set
}

// declares reports whether the children of supervisor n include k, at any depth.
func declares(n sup.Name, children []sup.ChildSpec, k sup.Key) bool {
	for i := range children {
		switch c := &children[i]; {
		case n == k.Supervisor && c.ID == k.Child:
			return true
		case c.Supervisor != nil && within(k.Supervisor, n.Sub(c.ID)):
			return declares(n.Sub(c.ID), c.Supervisor.Children, k)
		}
	}
	return false
}

// nestedSpec returns the spec of supervisor n in the manifest of its tree, or nil.
func nestedSpec(manifest *sup.Spec, n sup.Name) *sup.Spec {
	k, nested := n.Parent()
	if !nested {
		return manifest
	}
	parent := nestedSpec(manifest, k.Supervisor)
	for i := 0; parent != nil && i < len(parent.Children); i++ {
		if c := &parent.Children[i]; c.ID == k.Child && c.Count == nil && c.Supervisor != nil {
			return c.Supervisor
		}
	}
	return nil
}

// recordOverhead is the size charged for a retained record, besides its variable-length data. Sizes
// are estimated because encoding a large manifest would stall Apply. Eviction depends on them, so
// they can change only with the cluster version.
const recordOverhead = 128

// childOverhead covers a ChildSpec and the small values it points to.
const childOverhead = 384

func childSize(c *sup.ChildSpec) int64 {
	n := childOverhead + len(c.ID) + len(c.ReplicaOf) + len(c.Behavior)
	for variable, name := range c.Secrets { // any order: it is a sum
		n += len(variable) + len(name)
	}
	for _, name := range c.Names {
		n += len(name)
	}
	for _, id := range c.After {
		n += len(id)
	}
	for _, a := range c.Args {
		n += len(a)
	}
	for _, p := range c.Publish {
		n += recordOverhead + len(p.Listen)
		for _, node := range p.Nodes {
			n += len(node)
		}
	}
	for name, value := range c.Labels { // any order: it is a sum
		n += len(name) + len(value)
	}
	for tag, value := range c.Require { // any order: it is a sum
		n += len(tag) + len(value)
	}
	for _, f := range measuredFields {
		if v := reflect.ValueOf(c).Elem().Field(f); !v.IsZero() { // variableSize allocates
			n += variableSize(v)
		}
	}
	return int64(n) + specSize(c.Supervisor)
}

// measuredFields are the fields of a child spec from format 5 on, which childSize need not list.
// Apply derives them from the since tags, so stored logs need every such tag.
var measuredFields = childFields(func(tag reflect.StructTag) bool {
	since, _, _ := strings.Cut(tag.Get("since"), ",")
	version, _ := strconv.Atoi(since)
	return feature.MeasuredFields.In(version)
})

// childFields returns the indexes of the fields of a child spec whose tags match.
func childFields(match func(reflect.StructTag) bool) (indexes []int) {
	for f := range reflect.TypeFor[sup.ChildSpec]().Fields() {
		if match(f.Tag) {
			indexes = append(indexes, f.Index[0])
		}
	}
	return indexes
}

// variableSize returns the length of the strings in v, plus one for each element of a list or map.
func variableSize(v reflect.Value) (n int) {
	switch v.Kind() {
	case reflect.String:
		return v.Len()
	case reflect.Pointer:
		return variableSize(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			n += variableSize(v.Field(i))
		}
	case reflect.Slice, reflect.Map:
		for key, value := range v.Seq2() {
			n += 1 + variableSize(key) + variableSize(value)
		}
	}
	return n
}

func specSize(s *sup.Spec) int64 {
	if s == nil {
		return 0
	}
	n := int64(recordOverhead)
	if s.ChildTemplate != nil {
		n += childSize(s.ChildTemplate)
	}
	for _, o := range s.ImageOverrides {
		n += int64(len(o.Written) + len(o.Image))
	}
	if s.Origin != nil {
		n += int64(len(s.Origin.Repository) + len(s.Origin.Directory))
		for _, text := range slices.Concat(s.Origin.Files, s.Origin.Remotes) {
			n += int64(len(text))
		}
	}
	if len(s.Backups) > 0 { // variableSize allocates
		n += int64(variableSize(reflect.ValueOf(s.Backups)))
	}
	for i := range s.EmptySets {
		n += childSize(&s.EmptySets[i].Spec) + int64(len(s.EmptySets[i].Subtree))
	}
	for i := range s.Children {
		n += childSize(&s.Children[i])
	}
	return n
}

func specsByID(spec *sup.Spec) map[sup.ChildID]*sup.ChildSpec {
	specs := make(map[sup.ChildID]*sup.ChildSpec, len(spec.Children))
	for i := range spec.Children {
		specs[spec.Children[i].ID] = &spec.Children[i]
	}
	return specs
}
