package leader

// Mutant names a protocol clause that the machine deliberately violates, so that the simulation can
// show that it detects the violation. It is empty in production.
type Mutant string

// The mutants of the leader.
const (
	NoWait             Mutant = "no_wait"              // L2: a node whose stream breaks is declared dead at once
	WaitOneShort       Mutant = "wait_one_short"       // L2: a session times out without the time for fencing
	NoL3               Mutant = "no_l3"                // L3: a new leader assumes that no node holds a lease
	GrantBeforeCommit  Mutant = "grant_before_commit"  // L1: a renewal is granted without a confirmation
	GrantAnySession    Mutant = "grant_any_session"    // L1: the session of a renewal is not checked
	NoL4               Mutant = "no_l4"                // L4: grants continue after a session's end is proposed
	SmallerWait        Mutant = "smaller_wait"         // a lowered TTL takes effect at once
	ProofAfterRestore  Mutant = "proof_after_restore"  // the hold after a restore ends at once
	AnswerBeforeCommit Mutant = "answer_before_commit" // S36: a client is answered before the commit
	ReadWithoutIndex   Mutant = "read_without_index"   // R1: a read does not wait for what was proposed before it
	SpawnsNotResent    Mutant = "spawns_not_resent"    // A5: a new leader does not resend spawns
	StopBeforeTurn     Mutant = "stop_before_turn"     // S51: a replica is stopped before its Move commits
	MoveWithoutTurn    Mutant = "move_without_turn"    // S51, S52: every move is forced
	LeftoversForgotten Mutant = "leftovers_forgotten"  // F1: unfinished batches are not continued

	OrphanWaitsForRunning Mutant = "orphan_waits_for_running" // K10: an orphan waits for an unplaced replacement
	CopyTakesStream       Mutant = "copy_takes_stream"        // P5: the Hello of a copy closes the stream of the original
)

// The mutants of the fast path and of confirmation rounds.
const (
	TermOmitted               Mutant = "term_omitted"                 // L4: an entry takes effect in a later term
	TTLChangeKeepsFastPath    Mutant = "ttl_change_keeps_fast_path"   // F2: grants keep the previous TTL
	DownKeepsFastPath         Mutant = "down_keeps_fast_path"         // L4: approval is never revoked
	BumpKeepsFastPath         Mutant = "bump_keeps_fast_path"         // F2: grants go on while a Bump is proposed
	FastGrantsNotCounted      Mutant = "fast_grants_not_counted"      // L2: only the Machine's grants extend a session
	FastPathWaitsForMachine   Mutant = "fast_path_waits_for_machine"  // F2: overdue renewals are not confirmed
	RoundWithoutMajority      Mutant = "round_without_majority"       // L8: one answer too few is enough
	RoundIgnoresTerms         Mutant = "round_ignores_terms"          // L8: a voter with a later term confirms
	RoundIgnoresOwnTerm       Mutant = "round_ignores_own_term"       // L8: so does the leader itself
	RoundCountsEarlierAnswers Mutant = "round_counts_earlier_answers" // L8: an answer counts for a later round
	RoundCountsNonvoters      Mutant = "round_counts_nonvoters"       // L8: a nonvoter confirms
	WaitFromEarlierRenewal    Mutant = "wait_from_earlier_renewal"    // L1: the timeout counts from the previous renewal
	WaitFromConfirmation      Mutant = "wait_from_confirmation"       // L1: it counts from the grant; safe but slow
	RoundsAlwaysBatched       Mutant = "rounds_always_batched"        // L1: a renewal waits a renewal interval for its round
	ReadBeforeApply           Mutant = "read_before_apply"            // R1: a read ignores the commit index
	NoTicks                   Mutant = "no_ticks"                     // L9: cluster time stops in an idle cluster
)

// The mutants of restarts in place.
const (
	ExtendBeforeCommit Mutant = "extend_before_commit" // U4: an extension is granted before it is in the log
	ExtensionIgnored   Mutant = "extension_ignored"    // U4: the session times out as usual
	AgentsNotExtended  Mutant = "agents_not_extended"  // U4: a single server does not wait for its agents
)

// The mutants of alarms and durable messages.
const (
	AlarmsNotInherited   Mutant = "alarms_not_inherited"   // a new leader ignores the alarms of passive children
	MessagesNotInherited Mutant = "messages_not_inherited" // a new leader ignores the queued messages
	WakeSlotNeverFreed   Mutant = "wake_slot_never_freed"  // an activated child counts towards maxWaking forever
)

// mutant reports whether mutant x is enabled.
func (m *Machine) mutant(x Mutant) bool { return m.cfg.Mutant == x }
