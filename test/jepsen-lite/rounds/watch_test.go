package rounds

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

func withoutBinary(t *testing.T) Options {
	dir := t.TempDir()
	timing := history.Timing{H: 100 * time.Millisecond, TTL: time.Second}
	return Options{Dir: dir, Binary: filepath.Join(dir, "missing"), Timing: timing}
}

func TestHistoryHasStallsFromBetweenRounds(t *testing.T) {
	s, err := newStage(t.Context(), withoutBinary(t))
	expect.NoError(t, err)
	s.noteStall(time.Hour)
	s.takeStalled() // as each round does before its fault
	if got := s.Abandon().Stalled; got != time.Hour {
		t.Errorf("the history has a stall of %v", got)
	}
}

func TestStallsAreMeasuredDuringShutdown(t *testing.T) {
	s, err := newStage(t.Context(), withoutBinary(t))
	expect.NoError(t, err)
	defer s.Abandon()
	s.stop() // as Close does before it stops the nodes
	s.watchers.Wait()
	s.takeStalled()
	await.True(t, "another measurement", func() bool { return s.takeStalled() > 0 })
}

func TestClusterThatCannotStartHasHistory(t *testing.T) {
	res := Block(t.Context(), withoutBinary(t), "", nil)
	expect.Error(t, res.Err, "did not become ready")
	if res.History == nil {
		t.Error("without a history, a stall during the start goes unreported")
	}
}
