package recovery

import (
	"context"
	"sync"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// If all servers are restarted with empty data directories, agents of the previous cluster may still
// hold leases and run children that the new cluster is about to start. Such agents redial constantly,
// so the new servers hear from them during the first election.

// foreignLease is the longest lease that a node of a previous cluster may hold.
type foreignLease struct {
	mu     sync.Mutex
	holder sup.NodeName
	ttl    time.Duration
}

// EarlyContact implements rpc.Lineage.
func (t *Tracker) EarlyContact(peer sup.NodeName, ttl time.Duration) {
	if ttl < 0 || ttl > fsm.MaxLeaseTTL {
		ttl = fsm.MaxLeaseTTL
	}
	t.foreign.mu.Lock()
	defer t.foreign.mu.Unlock()
	if ttl > t.foreign.ttl {
		t.foreign.holder, t.foreign.ttl = peer, ttl
	}
}

// AwaitForeignLeases delays the first leader of a new cluster until those leases have expired. All
// previous servers were gone before its election, so no lease was renewed later.
func (t *Tracker) AwaitForeignLeases(ctx context.Context) {
	defer t.waiting.Store(false)
	for elected := time.Now(); ; {
		t.foreign.mu.Lock()
		holder, ttl := t.foreign.holder, t.foreign.ttl
		t.foreign.mu.Unlock()
		left := time.Duration(fsm.Lease{TTL: int64(ttl)}.Wait()) - time.Since(elected)
		if ttl == 0 || left <= 0 {
			return
		}
		t.waiting.Store(true)
		t.log.Warn("a node of a previous cluster is still running; delaying bootstrap until its lease has expired",
			"peer", holder, "delay", left.Round(time.Millisecond))
		if t.life.Sleep(ctx, left) != nil {
			return
		}
	}
}

// AwaitingForeignLeases reports whether AwaitForeignLeases is delaying bootstrap.
func (t *Tracker) AwaitingForeignLeases() bool { return t.waiting.Load() }
