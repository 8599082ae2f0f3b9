package election

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

const testStall = 10 * time.Second

// watched runs a log watch in virtual time and returns when it asked another server to lead, at most
// once.
func watched(t *testing.T, tick func(since time.Duration) logState) (asked time.Duration, lagging bool) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
		defer cancel()
		w := logWatch{period: func() time.Duration { return testStall / stallSamples }, sample: func() logState { return tick(time.Since(began)) },
			handOver: func(_ context.Context, _ string, behind bool) bool {
				asked, lagging = time.Since(began), behind
				return true
			}}
		if w.run(ctx) != (asked > 0) {
			t.Error("another server leads, and the watch does not say so")
		}
	})
	return asked, lagging
}

func TestL6HangingWriteTransfersLeadership(t *testing.T) {
	t.Parallel()
	const begins = 100*time.Second + 1
	asked, lagging := watched(t, func(since time.Duration) logState {
		if since >= begins {
			return logState{writing: true, written: 100, committed: 100}
		}
		return logState{writing: true, written: uint64(since / time.Second), committed: uint64(since / time.Second)}
	})
	if asked -= begins; asked < testStall/2-testStall/8 || asked > testStall*5/8 || lagging {
		t.Errorf("another server was asked after %s, lagging %t", asked, lagging)
	}
}

func TestL8HigherTermEndsLeadershipWithoutTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), testStall/4)
		defer cancel()
		w := logWatch{
			period: func() time.Duration { return testStall / stallSamples },
			sample: func() logState { return logState{writing: true, superseded: true} },
		}
		if !w.run(ctx) {
			t.Error("the leadership continues while Raft waits for the disk")
		}
	})
}

// TestL6SlowProgressIsNotStall: any progress, however slow, keeps the leader in place.
func TestL6SlowProgressIsNotStall(t *testing.T) {
	t.Parallel()
	const slowly = maxIdle - testStall/8
	for name, tick := range map[string]func(since time.Duration) logState{
		"slow writes": func(since time.Duration) logState {
			written := uint64(since / (testStall / 2))
			return logState{writing: true, written: written, committed: written / 2}
		},
		"slow commits":       func(since time.Duration) logState { return logState{committed: uint64(since / slowly)} },
		"slow state machine": func(since time.Duration) logState { return logState{committed: 9, applied: uint64(since / slowly)} },
		"one slow apply": func(since time.Duration) logState {
			time.Sleep(time.Minute) // the state is read between two entries
			return logState{committed: 9, applied: uint64(since)}
		},
	} {
		if asked, _ := watched(t, tick); asked > 0 {
			t.Errorf("%s: another server was asked after %s", name, asked)
		}
	}
}

// TestL6ProcessPauseIsNotStall: a pause must not be mistaken for a slow write.
func TestL6ProcessPauseIsNotStall(t *testing.T) {
	t.Parallel()
	pauses := 0
	asked, _ := watched(t, func(since time.Duration) logState {
		if pauses++; pauses%4 == 0 {
			time.Sleep(time.Minute)
			return logState{writing: true, written: uint64(pauses), committed: uint64(pauses)}
		}
		return logState{writing: true, written: uint64(pauses / 4 * 4), committed: uint64(pauses / 4 * 4)}
	})
	if asked > 0 {
		t.Errorf("another server was asked after %s", asked)
	}
}

func TestL6StalledLogEndsLeadership(t *testing.T) {
	t.Parallel()
	asked, lagging := watched(t, func(since time.Duration) logState { return logState{committed: uint64(min(since, time.Minute))} })
	if asked < time.Minute+maxIdle || asked > time.Minute+maxIdle+testStall/4 || !lagging {
		t.Errorf("another server was asked after %s, lagging %t", asked, lagging)
	}
}

func TestL6LeaderThatWritesButCannotReplicateHandsOver(t *testing.T) {
	t.Parallel()
	asked, lagging := watched(t, func(since time.Duration) logState { return logState{committed: 9, applied: 9, written: uint64(since)} })
	if asked < maxIdle || asked > maxIdle+testStall/4 || !lagging {
		t.Errorf("another server was asked after %s, lagging %t", asked, lagging)
	}
}

func TestL6SettledLogWaitsForTheNextTick(t *testing.T) {
	t.Parallel()
	asked, _ := watched(t, func(time.Duration) logState { return logState{committed: 9, applied: 9, settled: true} })
	if asked < maxSettled || asked > maxSettled+testStall/4 {
		t.Errorf("another server was asked after %s", asked)
	}
}
