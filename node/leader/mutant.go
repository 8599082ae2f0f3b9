package leader

// Mutant names a protocol clause that the machine deliberately violates, so that the simulation can
// show that it detects the violation. It is empty in production.
type Mutant string

// The mutants of the leader.
const (
	NoWait             Mutant = "no_wait"              // L2: a silent node is dead at once
	WaitOneShort       Mutant = "wait_one_short"       // L2: it is dead before the wait is over
	NoL3               Mutant = "no_l3"                // L3: a new leader believes that no lease is out
	GrantBeforeCommit  Mutant = "grant_before_commit"  // L1: a renewal is granted before a quorum has followed
	GrantAnySession    Mutant = "grant_any_session"    // L1: the session of a renewal is not looked at
	NoL4               Mutant = "no_l4"                // L4: grants go on after a node's end is proposed
	SmallerWait        Mutant = "smaller_wait"         // a lowered TTL counts at once
	ProofAfterRestore  Mutant = "proof_after_restore"  // Restore: a refused connection is proof then too
	AnswerBeforeCommit Mutant = "answer_before_commit" // S36: a client is answered before the commit
	ReadWithoutIndex   Mutant = "read_without_index"   // R1: a read does not wait for what was proposed before it
	SpawnsNotResent    Mutant = "spawns_not_resent"    // A5: a new leader does not resend spawns
	StopBeforeTurn     Mutant = "stop_before_turn"     // S51: a replica is stopped before its Move commits
	MoveWithoutTurn    Mutant = "move_without_turn"    // S51, S52: every move is forced
	LeftoversForgotten Mutant = "leftovers_forgotten"  // F1: unfinished batches are not continued

	OrphanWaitsForRunning Mutant = "orphan_waits_for_running" // K10: an orphan waits for an unplaced replacement
)

// mutant reports whether mutant x is enabled.
func (m *Machine) mutant(x Mutant) bool { return m.cfg.Mutant == x }
