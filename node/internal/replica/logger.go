package replica

import (
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

const (
	// repeatInterval is the minimum time between identical messages. Raft logs every failed
	// attempt, many times a second while a server is down.
	repeatInterval = time.Minute
	// maxTracked bounds the remembered messages.
	maxTracked = 256
)

// dedupLogger lowers repeated messages to debug level.
type dedupLogger struct {
	hclog.Logger

	mu   sync.Mutex           // guards seen
	seen map[string]time.Time // by message and subject
}

func newDedupLogger(to hclog.Logger) *dedupLogger {
	return &dedupLogger{Logger: to, seen: map[string]time.Time{}}
}

func (l *dedupLogger) Info(msg string, args ...any) { l.Log(hclog.Info, msg, args...) }

func (l *dedupLogger) Warn(msg string, args ...any) { l.Log(hclog.Warn, msg, args...) }

func (l *dedupLogger) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

func (l *dedupLogger) Log(level hclog.Level, msg string, args ...any) {
	if level >= hclog.Info && l.isRepeat(msg, args) {
		level = hclog.Debug
	}
	l.Logger.Log(level, msg, args...)
}

// isRepeat reports whether msg was logged with the same first value within repeatInterval.
func (l *dedupLogger) isRepeat(msg string, args []any) bool {
	if len(args) > 1 {
		msg += fmt.Sprint(" ", args[1])
	}
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if last, ok := l.seen[msg]; ok && now.Sub(last) < repeatInterval {
		return true
	}
	if len(l.seen) >= maxTracked {
		clear(l.seen)
	}
	l.seen[msg] = now
	return false
}
