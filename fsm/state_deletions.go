package fsm

import sup "github.com/supnode/supnode/supervisor"

// Apply announces each deletion of saved state just before it makes it. The combined test judges the cause at that
// moment, and fails if state disappears without an announcement. Writes to a checkpoint need none.

// deletionCause is the reason for which saved state is deleted (docs/internals/saved-state.md, What deletes state).
type deletionCause uint8

const (
	// causeRemoved means that a child was terminated or has exited for the last time.
	causeRemoved deletionCause = iota
	// causeRequested means that a request has named a path or a tree that has only retained state.
	causeRequested
	// causeFirstStart means that a failed first start is undone.
	causeFirstStart
	// causeSuperseded means that a newer checkpoint is retained for the same path and behavior.
	causeSuperseded
)

// A deletion concerns the saved state at and below a path. A path without a child stands for a whole tree.
type deletion struct {
	path  sup.Key
	cause deletionCause
	child *Child // the record at the path, or nil
}

func (s *State) announce(d deletion) {
	if s.observeDeletion != nil {
		s.observeDeletion(d)
	}
}
