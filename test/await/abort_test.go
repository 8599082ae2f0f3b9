package await

import (
	"errors"
	"testing"

	"github.com/supnode/supnode/test/expect"
)

func TestAbortEndsAWait(t *testing.T) {
	expect.Failure(t, func(t testing.TB) {
		abort := Abortable(t)
		go abort(errors.New("n2 has exited"))
		True(t, "a leader", func() bool { return false })
	}, "n2 has exited", "aborted while waiting for: a leader")
}

func TestAbortReachesSubtestsButNoCleanupOrSibling(t *testing.T) {
	t.Run("aborted", func(t *testing.T) {
		expect.Failure(t, func(t testing.TB) {
			Abortable(t) // a test may have several clusters
			Abortable(t)(errors.New("n2 has exited"))
		})
		t.Run("subtest", func(t *testing.T) {
			if Context(t).Err() == nil {
				t.Error("a subtest is not aborted with its parent")
			}
		})
		t.Cleanup(func() {
			if Context(t).Err() != nil {
				t.Error("the cleanup is aborted")
			}
		})
	})
	t.Run("aborted too", func(t *testing.T) {
		if Context(t).Err() != nil {
			t.Error("a sibling with a longer name is aborted")
		}
	})
}
