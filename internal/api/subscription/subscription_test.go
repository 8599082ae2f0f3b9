package subscription

import "testing"

func TestWithinRun(t *testing.T) {
	var nested func(depth int) bool
	nested = func(depth int) bool {
		if depth == 0 {
			return withinRun()
		}
		return nested(depth - 1)
	}
	for _, depth := range []int{0, 200} {
		var inside bool
		Run(func() { inside = nested(depth) })
		if outside := nested(depth); !inside || outside {
			t.Errorf("at depth %d, withinRun() = %t in Run and %t outside it; want true and false", depth, inside, outside)
		}
	}
}
