package supervisor

import "testing"

func TestReach(t *testing.T) { // S7–S9, S34
	for _, c := range []struct {
		strategy Strategy
		failed   uint64
		from     uint64
		alone    bool
	}{
		{OneForOne, 2, 2, true}, {SimpleOneForOne, 1, 1, true}, {OneForAll, 2, 1, false}, {OneForAll, 1, 1, false}, {RestForOne, 2, 2, false},
		{RestForOne, 1, 1, false},
	} {
		if from, alone := c.strategy.Reach(c.failed); from != c.from || alone != c.alone {
			t.Errorf("%s, child %d failed: from %d on, alone=%t", c.strategy, c.failed, from, alone)
		}
	}
	if OneForOne.InOrder() || SimpleOneForOne.InOrder() || !OneForAll.InOrder() || !RestForOne.InOrder() { // S10
		t.Errorf("InOrder() of OneForOne, SimpleOneForOne, OneForAll, RestForOne = %t, %t, %t, %t; want only the last two",
			OneForOne.InOrder(), SimpleOneForOne.InOrder(), OneForAll.InOrder(), RestForOne.InOrder())
	}
}
