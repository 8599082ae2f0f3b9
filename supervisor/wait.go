package supervisor

// Wait describes what holds up a request or a drain. It is zero if nothing is known to do so.
type Wait struct {
	Queued bool   `json:"queued,omitempty" doc:"The request has not begun, because an earlier operation is in progress."`
	Child  Name   `json:"child,omitempty" doc:"Path of the blocking child. Omitted if no single child is the cause."`
	Reason string `json:"reason,omitempty" output:"none" doc:"What the child or its supervisor is doing."`
	Remedy string `json:"remedy,omitempty" output:"none" doc:"How to end the wait, with each command in backticks. Omitted if no command would help."`
}
