package supervisor

// Reach returns the children to restart when the child at 1-based position failed in the start
// order fails: all from position from onwards, or only that child if alone is true. For a node
// failure, failed is the first affected child (S23).
func (s Strategy) Reach(failed uint64) (from uint64, alone bool) {
	switch s {
	case OneForAll: // S8
		return 1, false
	case RestForOne: // S9
		return failed, false
	}
	return failed, true // S7, S34
}

// InOrder reports whether children start strictly one after another (S10).
func (s Strategy) InOrder() bool { return s == OneForAll || s == RestForOne }

// MaxAtOnce bounds AtOnce.
const MaxAtOnce = 256

// AtOnce returns how many independent children a rollout replaces at a time: a quarter, so that the
// rest keep serving (S49).
func AtOnce(children int) int { return min(max(children/4, 1), MaxAtOnce) }

// Valid reports whether s is one of the four strategies.
func (s Strategy) Valid() bool {
	return s == OneForOne || s == OneForAll || s == RestForOne || s == SimpleOneForOne
}
