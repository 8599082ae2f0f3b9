package supervisor

import "fmt"

// RestartStatus is the progress of a node's restart in place.
type RestartStatus string

// The statuses of a restart in place.
const (
	RestartMovingActors RestartStatus = "moving_actors"
	RestartExecuting    RestartStatus = "executing"
	RestartDone         RestartStatus = "done"
	RestartFailed       RestartStatus = "failed"
)

// Finished reports whether the restart has succeeded or failed.
func (s RestartStatus) Finished() bool { return s == RestartDone || s == RestartFailed }

// NodeRestart describes a restart in place, which replaces a node's binary and configuration while
// its commands keep running.
type NodeRestart struct {
	Attempt         uint64        `json:"attempt" doc:"Counts the restarts in place since the node's incarnation last changed."`
	Status          RestartStatus `json:"status" enum:"moving_actors,executing,done,failed"`
	Version         string        `json:"version,omitempty" output:"none" doc:"Software version of the installed binary."`
	Reason          string        `json:"reason,omitempty" output:"none" doc:"Why the restart failed."`
	GuardianVersion int           `json:"guardian_version,omitempty" doc:"Latest cluster version of the guardian, which keeps its binary until an ordinary restart."`
}

// RestartFinished reports whether the restart in place that returned started has ended, given the
// node's later status n. If the restart has failed, the error is a *Problem with the reason.
func (n NodeInfo) RestartFinished(started NodeInfo) (bool, error) {
	var why string
	switch r := n.Restart; {
	case n.Incarnation != started.Incarnation || r == nil || started.Restart == nil:
		why = "it exited or lost its lease, and has joined again; its commands were restarted"
	case r.Attempt != started.Restart.Attempt:
		why = "another restart has begun since; see `supnode events` for the results"
	case r.Status == RestartFailed:
		why = r.Reason
	case n.Status == "down":
		why = "it went down after it had started again, and its commands were stopped"
	case n.LeaseExpiresIn != nil && *n.LeaseExpiresIn <= 0: // it may have sent its report before it stopped its commands
		return false, nil
	default:
		return r.Status.Finished(), nil
	}
	return true, &Problem{Code: CodeRestartFailed, Node: n.Name, Detail: fmt.Sprintf("the restart of node %s failed: %s", n.Name, why)}
}

// RestartFailedError means that a node could not restart in place.
type RestartFailedError struct{ Node NodeName }

func (e *RestartFailedError) Error() string {
	return fmt.Sprintf("node %s could not restart in place", e.Node)
}
