package delivery

import "sync"

// maxReleased is the number of claims in each of the two generations of Released.
const maxReleased = 4 * maxDeliveries

// Released lets a leader remember the latest claims that were given up. A node repeats a claim whose answer is
// overdue, so the first attempt may arrive after the release. If it were granted, retries would wait for a delivery
// that was abandoned. The zero value is empty.
type Released struct {
	mu           sync.Mutex // guards what follows
	newer, older map[uint64]bool
}

// Add records the release of a claim.
func (r *Released) Add(claim uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.newer == nil || len(r.newer) == maxReleased {
		r.older, r.newer = r.newer, map[uint64]bool{}
	}
	r.newer[claim] = true
}

// Has reports whether a claim is known to have been released.
func (r *Released) Has(claim uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.newer[claim] || r.older[claim]
}
