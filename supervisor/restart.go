package supervisor

// Verdict is the action to take after a child exits.
//
// Deprecated: Only the state machine of a cluster needs this type.
type Verdict uint8

// The verdicts on an exit.
const (
	RunAgain Verdict = 1 // it is restarted
	StayDown Verdict = 2 // it stays listed as exited (S2)
	Remove   Verdict = 3 // it is removed (S3)
)

// Clean reports whether a transient child stays down after this exit (S2).
func (r ExitReason) Clean() bool { return r == ExitNormal || r == ExitShutdown }

// OnExit returns the action for an unrequested exit (S1–S3).
func (r Restart) OnExit(reason ExitReason) Verdict {
	switch {
	case r == Temporary:
		return Remove
	case r == Transient && reason.Clean():
		return StayDown
	}
	return RunAgain
}

// OnNodeLoss returns the action for a child whose node fails or leaves (S24).
func (r Restart) OnNodeLoss() Verdict {
	if r == Temporary {
		return Remove
	}
	return RunAgain
}

// OnGroupRestart returns the action for a child stopped because a sibling failed (S3, S8, S9).
func (r Restart) OnGroupRestart() Verdict {
	if r == Temporary {
		return Remove
	}
	return RunAgain
}

// Valid reports whether r is one of the three restart types.
func (r Restart) Valid() bool { return r == Permanent || r == Transient || r == Temporary }

// Valid reports whether r is one of the exit reasons of S5.
func (r ExitReason) Valid() bool {
	switch r {
	case ExitNormal, ExitShutdown, ExitKilled, ExitError, ExitNodeDown:
		return true
	}
	return false
}
