package actor

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/supnode/supnode/supervisor"
)

// Registry holds the behaviors that a node can run. Register them before the node starts. The zero
// value is an empty registry.
type Registry struct {
	mu     sync.RWMutex // guards byName
	byName map[string]Behavior
}

// NewRegistry returns an empty registry.
func NewRegistry() *Registry { return &Registry{} }

// Register adds behaviors. It panics if a behavior is nil or its name is invalid or taken.
func (r *Registry) Register(behaviors ...Behavior) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byName == nil {
		r.byName = map[string]Behavior{}
	}
	for _, b := range behaviors {
		if b == nil {
			panic("actor: Register: behavior is nil")
		}
		name := b.Name()
		mustBehavior(name, true)
		switch {
		case name == supervisor.ExecBehavior:
			panic(fmt.Sprintf("actor: behavior name %q is reserved for commands", name))
		case r.byName[name] != nil:
			panic(fmt.Sprintf("actor: behavior %q is already registered", name))
		}
		r.byName[name] = b
	}
}

// Has reports whether a behavior is registered.
func (r *Registry) Has(name string) bool {
	_, ok := r.Get(name)
	return ok
}

// Get returns a behavior by its name.
func (r *Registry) Get(name string) (Behavior, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	b, ok := r.byName[name]
	return b, ok
}

// Names returns the names of all behaviors, sorted.
func (r *Registry) Names() []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Sorted(maps.Keys(r.byName))
}
