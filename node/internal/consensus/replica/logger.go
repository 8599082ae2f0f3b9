package replica

import (
	"errors"
	"fmt"
	"slices"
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

// dedupLogger lowers repeated messages to debug level, and errors about a connection that the peer
// closed to warnings.
type dedupLogger struct {
	hclog.Logger

	mu   sync.Mutex           // guards seen
	seen map[string]time.Time // by level, message and subject
}

func newDedupLogger(to hclog.Logger) *dedupLogger {
	return &dedupLogger{Logger: to, seen: map[string]time.Time{}}
}

func (l *dedupLogger) Info(msg string, args ...any) { l.Log(hclog.Info, msg, args...) }

func (l *dedupLogger) Warn(msg string, args ...any) { l.Log(hclog.Warn, msg, args...) }

func (l *dedupLogger) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

func (l *dedupLogger) Log(level hclog.Level, msg string, args ...any) {
	if slices.ContainsFunc(args, isPeerClosed) {
		level = min(level, hclog.Warn)
	}
	if level >= hclog.Info && l.isRepeat(level, msg, args) {
		level = hclog.Debug
	}
	l.Logger.Log(level, msg, args...)
}

func isPeerClosed(arg any) bool {
	err, _ := arg.(error)
	return errors.Is(err, errPeerClosed)
}

// isRepeat reports whether msg was logged with the same level and first value within repeatInterval.
// The level counts so that the warning about a closed connection does not hide that the peer stays down.
func (l *dedupLogger) isRepeat(level hclog.Level, msg string, args []any) bool {
	msg = level.String() + " " + msg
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
