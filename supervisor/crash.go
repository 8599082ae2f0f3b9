package supervisor

import "strings"

// Crash describes a crash of the node process, as recorded by its guardian or found at its next
// start.
type Crash struct {
	Why string `json:"why" cbor:"1,keyasint,omitempty"` // the panic or fatal error, in one line
	// Child and Incarnation identify the child that caused the crash, if known.
	Child       Key         `json:"child" cbor:"2,keyasint"`
	Incarnation Incarnation `json:"incarnation" cbor:"3,keyasint"`
	// Behavior is the behavior that caused the crash, if only that is known.
	Behavior string `json:"behavior,omitempty" cbor:"4,keyasint,omitempty"`
	// Memory is true if the process was OOM-killed.
	Memory bool `json:"memory,omitempty" cbor:"5,keyasint,omitempty"`
}

// String returns a one-line description.
func (c *Crash) String() string {
	var b strings.Builder
	b.WriteString("its process crashed: " + c.Why)
	switch {
	case c.Child != Key{}:
		b.WriteString(", caused by child " + c.Child.String())
	case c.Behavior != "":
		b.WriteString(", caused by a child with behavior " + c.Behavior)
	}
	return b.String()
}
