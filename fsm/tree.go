package fsm

import (
	"fmt"
	"strings"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// tree holds the data of a top-level supervisor that outlives its child records: manifest history
// (revisions.go), checkpoints (detached.go) and the children to resume (retention.go). From state
// version 3 on, every top-level supervisor that is not stopped has one.
type tree struct {
	treeHeader
	// retained are the direct children at the last stop, until the next start succeeds.
	retained      []*Child
	retainedBytes int64
	// detached are the checkpoints of children that have no record now.
	detached checkpointSet
	// shelved are the checkpoints that the start in progress does not inherit. They are deleted if
	// it succeeds and restored otherwise.
	shelved checkpointSet
	counted int64 // this tree's share of State.evictable
}

// treeHeader is the part of a tree that Capture copies by value. The data it points to is immutable.
type treeHeader struct {
	Name      sup.Name        `cbor:"1,keyasint"`
	Edit      sup.Incarnation `cbor:"2,keyasint"`           // generation and index of the last edit
	Revisions []*revision     `cbor:"3,keyasint,omitempty"` // oldest first
	Pending   *sup.Spec       `cbor:"4,keyasint,omitempty"` // manifest of the start or apply in progress
	Stopped   *Supervisor     `cbor:"5,keyasint,omitempty"` // the record to which retained belongs
	Retains   bool            `cbor:"6,keyasint,omitempty"` // retained is valid, even if empty
	Resuming  bool            `cbor:"7,keyasint,omitempty"` // the start in progress is a resume
	Failed    uint64          `cbor:"8,keyasint,omitempty"` // index at which checkpoints were last orphaned
}

// topLevel returns the top-level supervisor of the tree that contains n.
func topLevel(n sup.Name) sup.Name {
	top, _, _ := strings.Cut(string(n), "/")
	return sup.Name(top)
}

// editTree returns the tree of the top-level supervisor n, or nil, and has its size recounted at
// the end of the entry.
func (tx *txn) editTree(n sup.Name) *tree {
	t := tx.trees.Get(n)
	if last := len(tx.editedTrees) - 1; t != nil && (last < 0 || tx.editedTrees[last] != t) {
		tx.editedTrees = append(tx.editedTrees, t)
	}
	return t
}

// ensureTree is editTree, but creates a missing tree if the state version allows it.
func (tx *txn) ensureTree(n sup.Name) *tree {
	if tx.has(feature.RetainedTrees) && tx.trees.Get(n) == nil {
		tx.trees.Add(&tree{treeHeader: treeHeader{Name: n}})
		tx.markEdited(n)
	}
	return tx.editTree(n)
}

func (tx *txn) dropTree(n sup.Name) {
	if t := tx.trees.Get(n); t != nil {
		tx.evictable -= t.counted
		tx.trees.Delete(n)
	}
}

// markEdited changes the etag of the tree that contains n.
func (tx *txn) markEdited(n sup.Name) {
	if t := tx.trees.Get(topLevel(n)); t != nil {
		t.Edit = sup.Incarnation{Gen: tx.gen, Index: tx.index}
	}
}

// ETag identifies the last edit of a top-level supervisor's tree. It is "0.0" if the supervisor
// does not exist, and empty before state version 3.
func (s *State) ETag(n sup.Name) string {
	if !s.has(feature.RetainedTrees) {
		return ""
	}
	var edit sup.Incarnation
	if t := s.trees.Get(n); t != nil {
		edit = t.Edit
	}
	return fmt.Sprintf("%d.%d", edit.Gen, edit.Index)
}

// checkETag refuses a conditional apply whose etag is out of date.
func (s *State) checkETag(c *ApplyManifest) *sup.Problem {
	if c.IfMatch == "" {
		return nil
	}
	return sup.CheckETag(c.Spec.Name, c.IfMatch, s.ETag(c.Spec.Name))
}

// checkTrees verifies invariant C16.
func (s *State) checkTrees() error {
	var evictable int64
	for t := range s.trees.All() {
		rec := s.Supervisor(t.Name)
		switch {
		case rec == nil:
			return fmt.Errorf("C16: data is retained for the unknown supervisor %q", t.Name)
		case rec.Status == sup.StatusRunning && (t.Retains || t.shelved.Len() > 0):
			return fmt.Errorf("C16: running supervisor %q has data from before its start", t.Name)
		case rec.Status == sup.StatusStopped && (t.Stopped == nil || t.shelved.Len() > 0):
			return fmt.Errorf("C16: stopped supervisor %q cannot be resumed", t.Name)
		}
		evictable += s.evictableBytes(t)
	}
	if evictable != s.evictable {
		return fmt.Errorf("C16: %d bytes are retained; counted %d", evictable, s.evictable)
	}
	return nil
}

// treeImage is a tree in a snapshot. Each child and checkpoint has its own frame, which bounds the
// size of frames.
type treeImage struct {
	header            treeHeader
	retained          []*Child
	detached, shelved []*detachedCheckpoint // nil entries are holes
}

func (t *tree) capture() treeImage {
	return treeImage{t.treeHeader, t.retained, t.detached.CopyRows(), t.shelved.CopyRows()}
}

func (t *treeImage) write(f *frameWriter) {
	f.frame(frameTree, &t.header)
	writeFrames(f, frameRetained, t.retained)
	writeFrames(f, frameDetached, t.detached)
	writeFrames(f, frameShelved, t.shelved)
}

// addToTree restores a frame written by treeImage.write.
func (b *builder) addToTree(kind frameKind, body []byte) (err error) {
	switch t := b.tx.trees.Last(); kind {
	case frameTree:
		t = new(tree)
		if err = decMode.Unmarshal(body, &t.treeHeader); err == nil {
			b.tx.trees.Add(t)
		}
	case frameRetained:
		c := new(Child)
		if err = decMode.Unmarshal(body, c); err == nil {
			t.retain(c)
		}
	default:
		set, d := &t.detached, new(detachedCheckpoint)
		if kind == frameShelved {
			set = &t.shelved
		}
		if err = decMode.Unmarshal(body, d); err == nil {
			set.put(d)
		}
	}
	return err
}
