package fsm

// NeedsTicks reports whether cluster time alone may soon change the state, as during a rollout. The
// leader then proposes an entry every heartbeat.
func (s *State) NeedsTicks() bool { return len(s.paced) > 0 || s.onHold }
