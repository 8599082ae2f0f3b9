package poll

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestUntilBacksOffUpToALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := []int64{0, 5, 10, 20, 40, 80, 160, 250, 250}
		var pauses []int64
		last := time.Now()
		err := Until(t.Context(), func() (bool, error) {
			pauses, last = append(pauses, time.Since(last).Milliseconds()), time.Now()
			return len(pauses) == len(want), nil
		})
		if err != nil || !slices.Equal(pauses, want) {
			t.Errorf("got pauses of %v ms and %v, want %v", pauses, err, want)
		}
	})
}

func TestUntilReturnsTheFirstError(t *testing.T) {
	failure := errors.New("check failed")
	for _, done := range []bool{false, true} {
		checks := 0
		err := Until(t.Context(), func() (bool, error) {
			checks++
			return done || checks > 1, failure
		})
		if !errors.Is(err, failure) || checks != 1 {
			t.Errorf("done=%t: got %v after %d checks", done, err, checks)
		}
	}
}

func TestUntilEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		err := Until(ctx, func() (bool, error) { return false, nil })
		if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || took != time.Second {
			t.Errorf("got %v after %s", err, took)
		}
		if err := Until(ctx, func() (bool, error) { return true, nil }); err != nil {
			t.Errorf("a condition that holds after the deadline: got %v", err)
		}
	})
}

func TestSleepReportsWhetherItFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		began := time.Now()
		if finished := Sleep(ctx, time.Second); !finished || time.Since(began) != time.Second {
			t.Errorf("before the deadline: got %t after %s", finished, time.Since(began))
		}
		if finished := Sleep(ctx, time.Hour); finished || time.Since(began) != 3*time.Second {
			t.Errorf("across the deadline: got %t after %s", finished, time.Since(began))
		}
	})
}
