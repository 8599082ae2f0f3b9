package replica

// mutant disables one protection against a fault of hashicorp/raft, to show that the randomized test
// finds the fault. It is empty outside tests.
type mutant string

const (
	concurrentHeartbeats mutant = "concurrent_heartbeats" // and a leader ignores the terms that voters report
	candidateKeepsLeader mutant = "candidate_keeps_leader"
	unguardedCatchUp     mutant = "unguarded_catch_up"
	deposedLeaderSends   mutant = "deposed_leader_sends"
	fixedTimeouts        mutant = "fixed_timeouts"
	blockingTransfers    mutant = "blocking_transfers"
)
