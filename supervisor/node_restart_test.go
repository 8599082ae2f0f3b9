package supervisor

import "testing"

// The report that a restart is done can be committed after the node has lost its lease.
func TestRestartWithoutALeaseIsNoSuccess(t *testing.T) {
	started, done := NodeInfo{Restart: &NodeRestart{Attempt: 1}}, &NodeRestart{Attempt: 1, Status: RestartDone}
	for _, c := range []struct {
		status          string
		lease           Duration
		finished, fails bool
	}{{"up", 1e9, true, false}, {"up", 0, false, false}, {"down", 0, true, true}} {
		finished, err := NodeInfo{Status: c.status, LeaseExpiresIn: &c.lease, Restart: done}.RestartFinished(started)
		if finished != c.finished || (err != nil) != c.fails {
			t.Errorf("RestartFinished with the status %s and the lease %v = %t, %v; want %t and failed = %t",
				c.status, c.lease, finished, err, c.finished, c.fails)
		}
	}
}
