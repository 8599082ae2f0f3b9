package rpc

import (
	"sync"
	"time"
)

// warnEvery is the minimum interval between warnings of one kind.
const warnEvery = time.Second

// warnings rate-limits log lines that unauthenticated peers can trigger.
type warnings struct {
	mu    sync.Mutex // guards kinds
	kinds map[string]*warned
}

// warned is the rate limit state of one message.
type warned struct {
	next       time.Time
	suppressed int
}

// warn logs a rate-limited warning, unless the port is closing. msg must be a constant, because it
// is kept as a map key.
func (p *Port) warn(msg string, kv ...any) {
	if p.ctx.Err() != nil {
		return
	}
	if n, due := p.warnings.due(msg, time.Now()); due {
		if n > 0 {
			kv = append(kv, "suppressed", n)
		}
		p.log.Warn(msg, kv...)
	}
}

// due reports whether a warning may be logged now, and how many were suppressed.
func (w *warnings) due(kind string, now time.Time) (suppressed int, due bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	k := w.kinds[kind]
	if k == nil {
		k = &warned{}
		if w.kinds == nil {
			w.kinds = map[string]*warned{}
		}
		w.kinds[kind] = k
	}
	if now.Before(k.next) {
		k.suppressed++
		return 0, false
	}
	suppressed = k.suppressed
	*k = warned{next: now.Add(warnEvery)}
	return suppressed, true
}
