package rounds

import (
	"context"
	"slices"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// read records an index that covers the last operation, in a round with a recovery.
func (s *Stage) read(ctx context.Context, held time.Duration) {
	if held == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.Timing.TTL)
	defer cancel()
	index, err := s.Client.Index(ctx, Pool)
	if err != nil {
		index = history.Unread
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ops[len(s.ops)-1].Index = index
}

// lost records the log from which the cluster is recovered.
func (s *Stage) lost(r history.Recovery) {
	s.recoveries = append(s.recoveries, r)
	for _, c := range s.consumers {
		c.forget(r.Index)
	}
}

// compare marks the operations that a recovery lost, once none is in progress. The checker decides
// whether that is allowed.
func (s *Stage) compare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.Timing.Recovery())
	defer cancel()
	var has []history.Running
	err := cluster.Until(ctx, "the list of the recovered cluster", func(ctx context.Context) (err error) {
		has, err = s.dump(ctx)
		return err
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	markLost(s.ops, has, s.recoveries[len(s.recoveries)-1].At)
	return err
}

// markLost marks the operations that the child list does not reflect after a recovery. A stopping
// child stays listed until all previous leases expire, so both its start and its termination
// survived.
func markLost(ops []history.Op, list []history.Running, recovered history.Instant) {
	ended := make(map[history.Key]bool) // its termination was requested, and the child was not reported missing
	for i, op := range slices.Backward(ops) {
		answered := op.Outcome == history.OK && op.Returned <= recovered
		at := slices.IndexFunc(list, func(c history.Running) bool { return c.Key == op.Key })
		switch {
		case op.Kind == history.OpTerminate && op.Outcome != history.Refused:
			ended[op.Key] = true
			ops[i].Lost = answered && at >= 0 && list[at].Status != "stopping"
		case op.Kind == history.OpStart && answered:
			ops[i].Lost = at < 0 && !ended[op.Key]
		}
	}
}
