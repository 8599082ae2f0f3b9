package supervisor

import (
	"fmt"
	"maps"
	"slices"
	"sync"
)

// SelectorFunc chooses a node for a child, or returns an error if none is suitable (S29).
//
// The leader calls it in a separate goroutine whenever the child needs a node, and waits at most
// SelectorTimeout. Calls for one supervisor are sequential, so each sees the earlier placements.
// Register it on every server, since any of them can become leader. nodes is non-empty and sorted
// by name. The function may modify its arguments.
type SelectorFunc func(nodes []SelectorNode, child SelectorChild) (NodeName, error)

// SelectorNode is a node that may take the child.
type SelectorNode struct {
	Name      NodeName
	Tags      map[string]string
	Children  int // of all supervisors, placed there or being placed
	Behaviors []string
}

// SelectorChild is the child that needs a node.
type SelectorChild struct {
	Supervisor   Name
	Spec         ChildSpec
	LastNode     NodeName // where it ran last; empty at its first start
	RestartCount uint64
}

// The limits of custom selectors.
const (
	SelectorTimeout = Duration(100e6)
	maxSelectorName = 128 // bytes
)

// Selectors is a registry of custom selectors. Register them before starting the node. The zero
// value is an empty registry.
type Selectors struct {
	mu     sync.RWMutex // guards byName
	byName map[string]SelectorFunc
}

// NewSelectors returns an empty registry.
func NewSelectors() *Selectors { return &Selectors{} }

// Register adds a selector. It panics if the name is invalid or already registered, or if f is nil.
func (s *Selectors) Register(name string, f SelectorFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !validSelectorName(name):
		panic(fmt.Sprintf("supervisor: invalid selector name %q", name))
	case f == nil:
		panic(fmt.Sprintf("supervisor: selector %q is nil", name))
	case s.byName[name] != nil:
		panic(fmt.Sprintf("supervisor: selector %q is already registered", name))
	}
	if s.byName == nil {
		s.byName = map[string]SelectorFunc{}
	}
	s.byName[name] = f
}

// Get returns a selector by its name.
func (s *Selectors) Get(name string) (SelectorFunc, bool) {
	if s == nil {
		return nil, false
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	f, ok := s.byName[name]
	return f, ok
}

// Names returns the sorted names of all selectors.
func (s *Selectors) Names() []string {
	if s == nil {
		return nil
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Sorted(maps.Keys(s.byName))
}

// Custom returns a Selector that calls the function registered under name.
func Custom(name string) *Selector { return &Selector{Kind: SelectCustom, Custom: name} }

func validSelectorName(name string) bool { return validLabel(name, maxSelectorName) }
