// Package notice lets package supervisor warn through the node or client that it was given, without adding
// a method to their public API.
package notice

import (
	"encoding/json"
	"sync"
)

// maxKeys bounds the keys that a Sink remembers. Beyond it, a warning can be repeated.
const maxKeys = 1 << 14

// Sink logs the warnings of one node or client. It is safe for concurrent use.
type Sink struct {
	Warn func(msg string, args ...any)
	// CheckArgs reports whether this program has a behavior, and why it cannot decode its arguments. It is nil for a client.
	CheckArgs func(behavior string, args []json.RawMessage) (registered bool, err error)

	mu   sync.Mutex // guards seen
	seen map[any]bool
}

// First reports whether this is the first call with key, which must be comparable.
func (s *Sink) First(key any) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seen[key] {
		return false
	}
	if s.seen == nil || len(s.seen) == maxKeys {
		s.seen = map[any]bool{}
	}
	s.seen[key] = true
	return true
}

// Forget undoes a call of First.
func (s *Sink) Forget(key any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.seen, key)
}

// Holder gives a Sink to the type that embeds it. It has no exported fields or methods.
type Holder struct{ sink *Sink }

// NewHolder returns a Holder whose Sink logs with warn.
func NewHolder(warn func(msg string, args ...any)) Holder { return Holder{&Sink{Warn: warn}} }

func (h Holder) noticeSink() *Sink { return h.sink }

// Of returns the Sink of a value that embeds a Holder, or nil.
func Of(owner any) *Sink {
	if h, ok := owner.(interface{ noticeSink() *Sink }); ok {
		return h.noticeSink()
	}
	return nil
}
