package fsm

// ShutdownCluster makes every live node leave in one step, so that no child is moved. The leader
// then stops the children in place. A node takes part again when its process is restarted.
type ShutdownCluster struct{}

func (s *State) shutdownCluster() Result {
	for _, m := range s.members {
		s.leave(&Leave{Node: m.node.Name, Session: m.node.Session, Paced: true})
	}
	return Result{Status: OK, Outcome: &Outcome{}}
}
