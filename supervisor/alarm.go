package supervisor

import "time"

// AlarmInfo describes a pending alarm of an actor, or a durable message that it has yet to deliver.
type AlarmInfo struct {
	Supervisor  Name      `json:"supervisor"`
	Child       ChildID   `json:"child"`
	Name        string    `json:"name" doc:"The name that the actor chose, or the generated name of a durable message."`
	Type        string    `json:"type" doc:"The message type."`
	To          string    `json:"to,omitempty" doc:"The recipient of a durable message, as SUP/CHILD."`
	At          time.Time `json:"at" doc:"The time of the alarm, or when the durable message was sent."`
	Attempts    int       `json:"attempts" doc:"The number of failed attempts."`
	LastError   string    `json:"last_error,omitempty"`
	NextAttempt time.Time `json:"next_attempt,omitzero" doc:"Omitted for a durable message that waits for an earlier one to its recipient."`
}
