// Package eventpath selects the events of a supervisor or a child, in the same way for the HTTP API and the CLI.
package eventpath

import (
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// Matches reports whether an event concerns the supervisor or child at a path, one of its replicas or
// anything below it. An empty path matches every event.
func Matches(e sup.Event, path string) bool {
	concerned := func(k sup.Key) bool {
		name := k.String() + "/"
		isReplica := strings.Contains(path, "/") && (strings.HasPrefix(name, path+".") || strings.HasPrefix(name, path+"@"))
		return isReplica || strings.HasPrefix(name, path+"/")
	}
	return path == "" || concerned(sup.Key{Supervisor: e.Supervisor, Child: e.Child}) || slices.ContainsFunc(e.AffectedChildren, concerned)
}
