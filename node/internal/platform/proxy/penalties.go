package proxy

import (
	"sync"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// MinPenalty is how long an unresponsive node is at least tried last. It exceeds the time in which
// the carriers to that node detect its silence.
const MinPenalty = 10 * time.Second

// Penalties are the nodes that are tried last because they did not respond.
type Penalties struct {
	mu    sync.Mutex
	until map[sup.NodeName]time.Time
}

// Add penalizes a node.
func (p *Penalties) Add(node sup.NodeName) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.until == nil {
		p.until = map[sup.NodeName]time.Time{}
	}
	p.until[node] = time.Now().Add(MinPenalty)
}

// Has reports whether a node is penalized. A penalty ends only when reachable, which must not block,
// reports true, so that no client waits for a dead node twice.
func (p *Penalties) Has(node sup.NodeName, reachable func() bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	until, ok := p.until[node]
	if ok && time.Now().After(until) && reachable() {
		delete(p.until, node)
		return false
	}
	return ok
}
