package fsm

import (
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// topLevel returns the top-level supervisor of the tree that contains n.
func topLevel(n sup.Name) sup.Name {
	top, _, _ := strings.Cut(string(n), "/")
	return sup.Name(top)
}
