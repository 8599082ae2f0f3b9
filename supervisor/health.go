package supervisor

// HealthStatus summarizes a Health.
type HealthStatus string

// The health statuses.
const (
	HealthHealthy  HealthStatus = "healthy"  // all desired children are ready
	HealthUnstable HealthStatus = "unstable" // all are ready, but one crashed within the last minute
	HealthDegraded HealthStatus = "degraded" // some desired children are not ready
	HealthFailed   HealthStatus = "failed"   // the supervisor exceeded its restart intensity
	HealthStopped  HealthStatus = "stopped"  // the supervisor, or every child, was stopped deliberately
)

// Health counts the workers in a supervisor's whole tree. A supervisor whose Status is running may
// have no running children; Health tells the difference.
type Health struct {
	Status       HealthStatus `json:"status" enum:"healthy,unstable,degraded,failed,stopped" doc:"degraded: fewer children are ready than desired. unstable: all are ready, but one crashed within the last minute, or the last run of a schedule failed. failed: the restart intensity was exceeded."`
	Ready        int          `json:"ready" doc:"Children that are running and have passed their readiness check."`
	Desired      int          `json:"desired" doc:"Children that should be running. Excludes stopped children, those that finished successfully, and per-node members whose node is down."`
	Crashing     int          `json:"crashing" doc:"Children that are in backoff or crashed within the last minute, except schedules and workers that exit normally after their work."`
	Pending      int          `json:"pending" doc:"Children that no node can accept."`
	Disconnected int          `json:"disconnected" doc:"Children that may still be running on an unreachable node."`
	Unready      int          `json:"unready,omitempty" doc:"Children that are running but fail ready.recheck." since:"4"`
	Stopped      int          `json:"stopped" doc:"Children that an operator stopped."`
}
