package fsm

// shutdownCluster makes all live nodes leave, and marks every member so that a node that reconnects later
// leaves too.
func (tx *txn) shutdownCluster() Result {
	for _, m := range tx.members {
		tx.leave(&Leave{Node: m.node.Name, Session: m.node.Session, Paced: true})
	}
	tx.setShutdown(true)
	return Result{Status: OK, Outcome: &Outcome{}}
}

func (tx *txn) setShutdown(on bool) {
	for _, m := range tx.members {
		if m.node.Shutdown != on {
			m.edit().Shutdown = on
		}
	}
}
