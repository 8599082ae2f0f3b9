// Package selectorkind lists the kinds of selectors once, for validation, schemas and help texts.
package selectorkind

import (
	"slices"
	"strings"
)

// Simple has the kinds that take no parameter. Each can also be the fallback of a node selector.
var Simple = []string{"local_first", "round_robin", "least_loaded", "random", "spread"}

// IsSimple reports whether Simple has the kind.
func IsSimple(kind string) bool { return slices.Contains(Simple, kind) }

// Choices returns the simple kinds in the form "a, b or c".
func Choices() string {
	last := len(Simple) - 1
	return strings.Join(Simple[:last], ", ") + " or " + Simple[last]
}
