package fsm

import (
	"bytes"

	"github.com/supnode/supnode/internal/format/fastcbor"
	sup "github.com/supnode/supnode/supervisor"
)

// Options selects how a state is kept in memory, which changes neither the result of an entry nor a snapshot.
// The functions New, Restore and NewFSM use the zero value.
type Options struct {
	// ShareSpecs makes the replicas of an actor share one spec, as they do in a server. Their Child.Spec.ID is then
	// empty; Child.Key and Child.LatestSpec have the ID.
	ShareSpecs bool
}

// A spec is as large as the rest of a child's record, so with Options.ShareSpecs the replicas of an actor share
// one, which has no ID. Only the Spec of a supervisor's current children is shared, and only in memory. Code that reads
// the ID, or that stores or passes on the whole spec, must use ownSpec.

// isShareable reports whether a spec differs from those of its siblings only in its ID. Commands are left
// out: their ports and volumes depend on the ID, and a spec is small beside a process.
func isShareable(spec *sup.ChildSpec) bool {
	isActor := spec.Supervisor == nil && spec.Behavior != sup.ExecBehavior
	isCountedReplica := spec.ReplicaOf != "" && !spec.PerNode
	return isActor && isCountedReplica && spec.Port == 0 && !mayListen(spec)
}

func isShared(spec *sup.ChildSpec) bool { return spec.ID == "" && spec.ReplicaOf != "" }

// ownSpec returns the child's spec with its ID.
func (c *Child) ownSpec() *sup.ChildSpec {
	if !isShared(c.Spec) {
		return c.Spec
	}
	spec := *c.Spec
	spec.ID = c.Key.Child
	return &spec
}

// specSharer remembers only the last spec, because the replicas of a set are added and replaced in a row.
type specSharer struct {
	last, next               *sup.ChildSpec
	lastEncoded, nextEncoded []byte // see specComparer
}

// storedSpec returns the value for the Spec of a child of sv.
func (sv *supervisor) storedSpec(spec *sup.ChildSpec, o Options) *sup.ChildSpec {
	sv.expectSpec(spec, o)
	switch {
	case sv.sharer == nil:
		return spec
	case isShareable(spec):
		return sv.sharer.share(spec)
	}
	return new(*spec) // a pointer into the manifest would keep the specs of all its replicas in memory
}

// expectSpec turns sharing on for sv if a child is going to have a spec that can be shared.
func (sv *supervisor) expectSpec(spec *sup.ChildSpec, o Options) {
	if o.ShareSpecs && sv.sharer == nil && isShareable(spec) {
		sv.sharer = &specSharer{next: new(sup.ChildSpec)}
	}
}

// share returns spec without its ID. It returns the same pointer as last time if the two specs are equal.
func (s *specSharer) share(spec *sup.ChildSpec) *sup.ChildSpec {
	*s.next = *spec
	s.next.ID = ""
	var err error
	s.nextEncoded, err = fastcbor.Append(s.nextEncoded[:0], s.next)
	if err != nil || !bytes.Equal(s.nextEncoded, s.lastEncoded) {
		s.last = new(*s.next)
		s.lastEncoded, s.nextEncoded = s.nextEncoded, s.lastEncoded
	}
	return s.last
}
