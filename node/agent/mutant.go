package agent

// Mutant names a protocol rule to disable, so that the simulation can verify its own checks. It is
// empty in production.
type Mutant string

// The mutants of the agent.
const (
	NoSelfFence             Mutant = "no_self_fence"                   // A3: the deadline passes unheeded
	LeaseFromAnswer         Mutant = "lease_from_answer"               // A1: counted from when the answer came
	SpawnWithoutSession     Mutant = "spawn_without_session_check"     // A5: σ of a spawn is not looked at
	SpawnWithoutIncarnation Mutant = "spawn_without_incarnation_check" // A5: a lower or ended e is started
	StopWithoutMark         Mutant = "stop_does_not_raise_mark"        // A5: stopping a child that is not running sets no mark
	RegisterBeforeStopped   Mutant = "register_before_stopped"         // A4: children of the previous session still run
	FenceNotFirst           Mutant = "fence_not_first_on_resume"       // A3: only the timer fences, other turns go before it
	RegisterAnyNonce        Mutant = "register_any_nonce"              // A4: the answer to any attempt is taken
	RegisterWithSession     Mutant = "register_with_session"           // A4: registers while it holds a session
	LapseClearsMarks        Mutant = "lapse_clears_marks"              // K4: a resumed session forgets its marks
	LapseClearsReports      Mutant = "lapse_clears_reports"            // K4: a resumed session forgets its reports
)

// The mutants of restarts in place.
const (
	ExtensionOfAnyStep    Mutant = "extension_of_any_step"   // U4: the answer to an earlier step counts
	ExtensionNotRetracted Mutant = "extension_not_retracted" // U5: the extended lease outlasts Resume
	HandoverLosesMarks    Mutant = "handover_loses_marks"    // U5: the next process has no marks
	HandoverLosesReports  Mutant = "handover_loses_reports"  // U5: or no unacknowledged reports
)

// mutant reports whether mutant x is enabled.
func (m *Machine) mutant(x Mutant) bool { return m.cfg.Mutant == x }
