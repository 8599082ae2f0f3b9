package history

// Supervisors that have invariants of their own.
const (
	// Keepers has children with on_disconnect: keep.
	Keepers = "keepers"
	// Web has one set of WebReplicas replicas, which are replaced one at a time.
	Web         = "web"
	WebReplicas = 4
	// Cron has one job that is scheduled every second.
	Cron = "cron"
)
