package ports

import (
	"sync"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// minPenalty is how long an unresponsive node is at least tried last. It exceeds the time in which
// the carriers to that node detect its silence.
const minPenalty = 10 * time.Second

// penalties are the nodes that are tried last because they did not respond.
type penalties struct {
	mu    sync.Mutex
	until map[sup.NodeName]time.Time
}

func (p *penalties) add(node sup.NodeName) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.until == nil {
		p.until = map[sup.NodeName]time.Time{}
	}
	p.until[node] = time.Now().Add(minPenalty)
}

// has reports whether a node is penalized. A penalty ends only when reachable, which must not block,
// reports true, so that no client waits for a dead node twice.
func (p *penalties) has(node sup.NodeName, reachable func() bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	until, ok := p.until[node]
	if ok && time.Now().After(until) && reachable() {
		delete(p.until, node)
		return false
	}
	return ok
}
