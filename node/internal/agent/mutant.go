package agent

// Mutant names a protocol rule to disable, so that the simulation can verify its own checks. It is
// empty in production.
type Mutant string

// The mutants of the agent. Each comment describes the fault and cites the rule that it breaks.
const (
	// NoSelfFence lets the children run on after the deadline (A3).
	NoSelfFence Mutant = "no_self_fence"
	// LeaseFromAnswer counts the lease from the arrival of the grant instead of the renewal (A1).
	LeaseFromAnswer Mutant = "lease_from_answer"
	// SpawnWithoutSession accepts a spawn order for another session (A5).
	SpawnWithoutSession Mutant = "spawn_without_session_check"
	// SpawnWithoutIncarnation starts an incarnation that is outdated or has already ended (A5).
	SpawnWithoutIncarnation Mutant = "spawn_without_incarnation_check"
	// StopWithoutMark does not record the stop of an incarnation that is not running (A5).
	StopWithoutMark Mutant = "stop_does_not_raise_mark"
	// RegisterBeforeStopped registers while children of the previous session still run (A4).
	RegisterBeforeStopped Mutant = "register_before_stopped"
	// FenceNotFirst fences only on a Tick, so other events are handled under an expired lease (A3).
	FenceNotFirst Mutant = "fence_not_first_on_resume"
	// RegisterAnyNonce accepts the answer to any Register, not only to the newest (A4).
	RegisterAnyNonce Mutant = "register_any_nonce"
	// RegisterWithSession registers although the node has a session (A4).
	RegisterWithSession Mutant = "register_with_session"
	// LapseClearsMarks makes a resumed session forget its marks (K4).
	LapseClearsMarks Mutant = "lapse_clears_marks"
	// LapseClearsReports makes a resumed session forget its unacknowledged reports (K4).
	LapseClearsReports Mutant = "lapse_clears_reports"
)

// The mutants of restarts in place.
const (
	// ExtensionOfAnyStep takes the answer to an earlier step for that to the latest (U4).
	ExtensionOfAnyStep Mutant = "extension_of_any_step"
	// ExtensionNotRetracted keeps the extended lease after the restart has ended (U5).
	ExtensionNotRetracted Mutant = "extension_not_retracted"
	// HandoverLosesMarks starts the next process without the marks (U5).
	HandoverLosesMarks Mutant = "handover_loses_marks"
	// HandoverLosesReports starts the next process without the unacknowledged reports (U5).
	HandoverLosesReports Mutant = "handover_loses_reports"
)

// The mutants of the recovery from a crash.
const (
	// RecoveryWithoutFloor forgets which incarnations the crashed process has started or stopped (A5).
	RecoveryWithoutFloor Mutant = "recovery_without_floor"
	// RecoveryExtendsLease gives the next process a whole lease instead of the rest of the last (A1).
	RecoveryExtendsLease Mutant = "recovery_extends_lease"
)

// mutant reports whether mutant x is enabled.
func (m *Machine) mutant(x Mutant) bool { return m.cfg.Mutant == x }
