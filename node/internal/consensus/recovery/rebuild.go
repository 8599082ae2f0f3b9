package recovery

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// If all servers are restarted with empty data directories, agents of the previous cluster may still
// hold leases and run children that the new cluster is about to start. Such agents redial constantly,
// so the new servers hear from them during the first election.

// foreignLease records the leases and keep commands that nodes of a previous cluster may still have.
type foreignLease struct {
	mu     sync.Mutex
	holder sup.NodeName
	ttl    time.Duration // the longest
	keeper sup.NodeName  // the last node that reported keep commands
	keptAt time.Time     // when it did
	delay  string        // why bootstrap is waiting
}

// HasKeepCommands implements rpc.Lineage.
func (t *Tracker) HasKeepCommands() bool { return t.running.Load() && t.node.HasKeepCommands() }

// LeaseLeft implements rpc.Lineage.
func (t *Tracker) LeaseLeft() time.Duration {
	if !t.running.Load() {
		return 0
	}
	return t.node.LeaseLeft()
}

// EarlyContact implements rpc.Lineage.
func (t *Tracker) EarlyContact(peer sup.NodeName, ttl time.Duration, keeps bool) {
	if ttl < 0 || ttl > fsm.MaxLeaseTTL {
		ttl = fsm.MaxLeaseTTL
	}
	f := &t.foreign
	f.mu.Lock()
	defer f.mu.Unlock()
	if ttl > f.ttl {
		f.holder, f.ttl = peer, ttl
	}
	if keeps {
		f.keeper, f.keptAt = peer, time.Now()
	}
}

// remaining returns how much longer a leader must wait, and records why. All previous servers were
// gone before its election, so no lease was renewed later. Keep commands need no lease, so every
// report of them restarts the wait.
func (f *foreignLease) remaining(elected time.Time) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ttl == 0 {
		return 0
	}
	f.delay = fmt.Sprintf("node %s of a previous cluster may still be running children; waiting for its lease to expire", f.holder)
	if f.keeper != "" {
		f.delay = fmt.Sprintf("node %s of a previous cluster runs commands with on_disconnect: keep; stop supnode there", f.keeper)
	}
	return time.Duration(fsm.Lease{TTL: int64(f.ttl)}.Wait()) - min(time.Since(elected), time.Since(f.keptAt))
}

// AwaitForeignLeases delays the first leader of a new cluster while a node of a previous one may be
// running children.
func (t *Tracker) AwaitForeignLeases(ctx context.Context) {
	logged := map[string]bool{}
	for elected := time.Now(); ; {
		left := t.foreign.remaining(elected)
		if why := t.BootstrapDelay(); left > 0 && !logged[why] {
			logged[why] = true
			t.log.Warn("delaying bootstrap", "reason", why)
		}
		if left <= 0 || t.life.Sleep(ctx, left) != nil {
			break
		}
	}
	t.foreign.mu.Lock()
	defer t.foreign.mu.Unlock()
	t.foreign.delay = ""
}

// BootstrapDelay returns the reason AwaitForeignLeases is waiting, or "".
func (t *Tracker) BootstrapDelay() string {
	t.foreign.mu.Lock()
	defer t.foreign.mu.Unlock()
	return t.foreign.delay
}
