// Package logstore writes, rotates, reads and expires the output of commands. Package guardian
// exports its Log types under the same names, so their fields and methods are public API.
package logstore

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	sup "github.com/supnode/supnode/supervisor"
)

// LogConfig configures log rotation and retention.
type LogConfig struct {
	MaxSize  int64         // bytes at which a file is rotated; default 10 MiB
	MaxFiles int           // files that are kept: CHILD.log, CHILD.log.1, …; default 3
	MaxAge   time.Duration // retention of logs of commands that are not running; default 30 days
	MaxTotal int64         // total size above which the oldest are removed; default 10% of the disk
}

// The defaults of LogConfig, and its bounds.
const (
	DefaultLogSize, MinLogSize, MaxLogSize = 10 << 20, 64 << 10, 1 << 40
	DefaultLogFiles, MaxLogFiles           = 3, 1000
	DefaultLogAge                          = 30 * 24 * time.Hour
)

func (c LogConfig) withDefaults() LogConfig {
	c.MaxSize = cmp.Or(c.MaxSize, DefaultLogSize)
	c.MaxFiles = cmp.Or(c.MaxFiles, DefaultLogFiles)
	c.MaxAge = cmp.Or(c.MaxAge, DefaultLogAge)
	return c
}

const (
	// maxBegins limits the logs whose incarnation offsets are remembered, maxPlaces the offsets per
	// log.
	maxBegins, maxPlaces = 20_000, 8
)

// Logs are the output files of a node's commands, DIR/SUP/CHILD.log. Successive incarnations of a child share one.
type Logs struct {
	dir    string
	config LogConfig
	logger hclog.Logger
	lost   atomic.Uint64
	work   sync.WaitGroup // writer goroutines
	places chan struct{}  // semaphore for waiting readers

	mu      sync.Mutex // guards the fields below; last in lock order
	open    map[string]*Writer
	blocked map[string]error     // by path: why output is being dropped
	begins  map[string][]begin   // by path; the last maxPlaces, in order
	told    map[string]*listener // by path
}

// begin is the position in a log at which an incarnation's output starts.
type begin struct {
	inc sup.Incarnation
	at  LogCursor
}

// NewLogs returns the logs stored in dir, which is created on the first write.
func NewLogs(dir string, c LogConfig, logger hclog.Logger) *Logs {
	return &Logs{
		dir: dir, config: c.withDefaults(), logger: logger, places: make(chan struct{}, maxLogWaiters),
		open: map[string]*Writer{}, blocked: map[string]error{}, begins: map[string][]begin{}, told: map[string]*listener{},
	}
}

// OpenWriter returns a child's log. The caller must release it.
func OpenWriter(l *Logs, k sup.Key) *Writer {
	path := l.path(k)
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.open[path]
	if c == nil {
		c = newWriter(l, path)
		l.open[path] = c
	}
	c.users++
	return c
}

// Wait waits until the output of all released writers is written or dropped.
func Wait(l *Logs) { l.work.Wait() }

// clashing matches sub-supervisor directory names that could collide with a sibling's log.
var clashing = regexp.MustCompile(`\.log(\.[0-9]+)?$`)

// path returns the path of a child's log. Children of the sub-supervisor SUP/ID log to the directory
// SUP/ID, or SUP/ID~ if that name could collide with a log file.
func (l *Logs) path(k sup.Key) string {
	elements := strings.Split(string(k.Supervisor), "/")
	for i, e := range elements {
		if clashing.MatchString(e) {
			elements[i] = e + "~"
		}
	}
	return filepath.Join(l.dir, filepath.Join(elements...), string(k.Child)+".log")
}

// check rejects paths outside the log directory.
func (l *Logs) check(path string) error {
	if inside, err := filepath.Rel(l.dir, path); err != nil || !filepath.IsLocal(inside) {
		return errors.New("it would be outside the data directory")
	}
	return nil
}

// note records where an incarnation's output starts.
func (l *Logs) note(path string, b begin) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, known := l.begins[path]; !known && len(l.begins) >= maxBegins {
		for other := range l.begins {
			if l.open[other] == nil {
				delete(l.begins, other)
				break
			}
		}
	}
	places := slices.DeleteFunc(slices.Clone(l.begins[path]), func(old begin) bool {
		return old.inc == b.inc || // the file was rotated before the first output
			old.at.sameFile(b.at) && old.at.Offset > b.at.Offset // the file was truncated
	})
	if len(places) == maxPlaces {
		places = places[1:]
	}
	l.begins[path] = append(places, b)
}

// wakeReaders wakes the readers that wait for a log.
func (l *Logs) wakeReaders(path string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if w := l.told[path]; w != nil {
		close(w.more)
		delete(l.told, path)
	}
}

// block records why a log's output is being dropped. A nil error clears the record.
func (l *Logs) block(path string, why error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if why == nil {
		delete(l.blocked, path)
	} else {
		l.blocked[path] = why
	}
}

// blockedWriters returns the writers whose output is being dropped.
func (l *Logs) blockedWriters() (writers []*Writer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for path := range l.blocked {
		if c := l.open[path]; c != nil {
			writers = append(writers, c)
		}
	}
	return writers
}

// LogHealth reports whether command output is being written.
type LogHealth struct {
	Blocked int    // logs of running commands that cannot be written now: their output is dropped
	Why     string // the error of one blocked log
	Lost    uint64 // bytes that were dropped since the start
}

func (h LogHealth) String() string {
	lost := ""
	if h.Lost > 0 {
		lost = fmt.Sprintf("; %d bytes of output were lost since the start", h.Lost)
	}
	if h.Blocked == 0 {
		return "logs are writable" + lost
	}
	return fmt.Sprintf("dropping the output of %d commands whose logs cannot be written: %s%s", h.Blocked, h.Why, lost)
}

// Health returns the current status of the logs.
func (l *Logs) Health() LogHealth {
	h := LogHealth{Lost: l.lost.Load()}
	l.mu.Lock()
	defer l.mu.Unlock()
	first := ""
	for path, why := range l.blocked {
		h.Blocked++
		if first == "" || path < first {
			first, h.Why = path, fmt.Sprintf("%s: %v", path, why)
		}
	}
	return h
}
