package logstore

import (
	"maps"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Saved is the state of Logs that is not on disk.
type Saved struct {
	Lost   uint64
	Begins map[string][]SavedBegin // by path
}

// SavedBegin is the position at which an incarnation's output starts.
type SavedBegin struct {
	Inc sup.Incarnation
	At  LogCursor
}

// Flushed reports whether all output has been written or dropped.
func Flushed(l *Logs) bool {
	l.mu.Lock()
	open := slices.Collect(maps.Values(l.open))
	l.mu.Unlock()
	return !slices.ContainsFunc(open, func(c *Writer) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.writing
	})
}

// Save returns the state that a restart in place hands over.
func Save(l *Logs) Saved {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := Saved{Lost: l.lost.Load(), Begins: map[string][]SavedBegin{}}
	for path, begins := range l.begins {
		for _, b := range begins {
			s.Begins[path] = append(s.Begins[path], SavedBegin{Inc: b.inc, At: b.at})
		}
	}
	return s
}

// Restore is the inverse of Save.
func Restore(l *Logs, s Saved) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lost.Store(s.Lost)
	for path, begins := range s.Begins {
		for _, b := range begins {
			l.begins[path] = append(l.begins[path], begin{inc: b.Inc, at: b.At})
		}
	}
}
