package rounds

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/nemesis"
)

// churn starts and terminates children until told to stop. It then completes at least one of each
// and resolves the last outcome. held is how long placement is delayed after the repair.
func (s *Stage) churn(ctx context.Context, stop <-chan struct{}, f nemesis.Fault) {
	held := f.Held
	var mine []history.Key
	for _, k := range s.Wanted() {
		if churned(k) {
			mine = append(mine, k)
		}
	}
	started, terminated := false, false
	for {
		select {
		case <-stop:
			if started && terminated {
				return
			}
		case <-ctx.Done():
			return
		case <-time.After(cmp.Or(s.Churn, 150*time.Millisecond)):
		}
		bounded, cancel := context.WithTimeout(ctx, s.Timing.Recovery()+s.Timing.Takeover()+2*held)
		if len(mine) == 0 || !started || len(mine) < churnTotal && terminated {
			started = true
			s.mu.Lock()
			s.churned++
			k := history.Key{Supervisor: Pool, Child: fmt.Sprintf("x%d", s.churned)}
			s.mu.Unlock()
			if op := s.Operate(bounded, history.OpStart, k, s.rotate(bounded, s.deploy(bounded, k.Child, f), held)); op.Outcome == history.OK {
				mine = append(mine, k)
				s.read(bounded, held)
				s.awaitLife(bounded, k)
			}
		} else {
			terminated = true
			s.Operate(bounded, history.OpTerminate, mine[0], nil)
			s.read(bounded, held)
			mine = mine[1:]
		}
		cancel()
	}
}

// removeLaunchers terminates the client's children of earlier rounds. Their workers would outlive an unfenced fault,
// as "What is not promised" in docs/internals/protocol.md says.
func (s *Stage) removeLaunchers(ctx context.Context) {
	for _, k := range s.Wanted() {
		if churned(k) {
			s.Operate(ctx, history.OpTerminate, k, nil)
		}
	}
}

// churned reports whether a child is one of the client's own.
func churned(k history.Key) bool { return k.Supervisor == Pool && strings.HasPrefix(k.Child, "x") }

// awaitLife waits for a child's first journal record, which an immediate termination could prevent.
func (s *Stage) awaitLife(ctx context.Context, child history.Key) {
	err := cluster.Until(ctx, "the first record of "+child.String(), func(context.Context) error {
		lives, err := s.Journals.Lives()
		if err == nil && !slices.ContainsFunc(lives, func(l history.Life) bool { return l.Key == child && l.Start != 0 }) {
			err = fmt.Errorf("no records yet")
		}
		return err
	})
	if err != nil {
		s.Log("   %v", err)
	}
}
