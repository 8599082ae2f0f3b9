package fsm

import "testing"

func TestP5OnlyTheHoldersInstanceEndsALiveSession(t *testing.T) {
	w := newWorld(t)
	register := func(instance uint64, resumes bool) Result {
		r := w.registration("a")
		r.Instance, r.Resumes = instance, resumes
		return w.apply(Command{Register: r}).Results[0]
	}
	register(1, false)
	if res := register(2, false); res.Status != Stale {
		t.Fatalf("another instance got %+v while the session was live", res)
	}
	if res := register(1, false); res.Status != OK {
		t.Fatalf("a restart of the same instance got %+v", res)
	}
	w.apply(Command{NodeDown: &NodeDown{Node: "a", Session: w.s.Node("a").Session}})
	if res := register(2, false); res.Status != OK {
		t.Fatalf("another instance got %+v after the session ended", res)
	}
	if res := register(1, true); !res.CannotResume {
		t.Fatalf("the displaced instance got %+v, and so would leave its keep commands running", res)
	}
}
