package logstore

import (
	"os"
	"path/filepath"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// List returns up to limit commands in the tree of a supervisor that have a log.
func List(l *Logs, n sup.Name, limit int) (keys []sup.Key) {
	dir := filepath.Dir(l.path(sup.Key{Supervisor: n}))
	if l.check(dir) != nil {
		return nil
	}
	entries, _ := os.ReadDir(dir) // it is missing if nothing has run here, and Keep reports other errors
	for _, e := range entries {
		switch id, isLog := strings.CutSuffix(e.Name(), ".log"); {
		case len(keys) == limit:
			return keys
		case e.IsDir():
			sub := n.Sub(sup.ChildID(strings.TrimSuffix(e.Name(), "~")))
			keys = append(keys, List(l, sub, limit-len(keys))...)
		case isLog && (sup.ChildID(id).Valid() || sup.ChildID(id).IsMember()): // not the access log
			keys = append(keys, sup.Key{Supervisor: n, Child: sup.ChildID(id)})
		}
	}
	return keys
}
