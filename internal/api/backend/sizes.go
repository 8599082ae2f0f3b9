package backend

import sup "github.com/supnode/supnode/supervisor"

// RecordBytes estimates the JSON size of a supervisor, child or event without its user-supplied
// fields.
const RecordBytes = 512

// Bytes estimates the JSON size of the lists in a.
func (a Answer) Bytes() (size int) {
	for _, c := range a.Children {
		size += ChildBytes(c)
	}
	for _, i := range a.Supervisors {
		size += SupervisorBytes(i)
	}
	for _, e := range a.Events {
		size += EventBytes(e)
	}
	return size + len(a.Alarms)*RecordBytes
}

// ChildBytes estimates the JSON size of one child.
func ChildBytes(c sup.ChildInfo) int {
	size := RecordBytes + len(c.PendingReason)
	for _, arg := range c.Args {
		size += len(arg)
	}
	if c.LastExit != nil {
		size += len(c.LastExit.Detail) + len(c.LastExit.Cause) + len(c.LastExit.Output)
	}
	return size
}

// SupervisorBytes estimates the JSON size of one supervisor.
func SupervisorBytes(i sup.Info) int {
	size := RecordBytes
	if i.ChildTemplate != nil {
		for _, arg := range i.ChildTemplate.Args {
			size += len(arg)
		}
	}
	return size
}

// EventBytes estimates the JSON size of one event.
func EventBytes(e sup.Event) int {
	size := RecordBytes
	for _, k := range e.AffectedChildren {
		size += len(k.Supervisor) + len(k.Child) + len(`{"supervisor":"","child":""},`)
	}
	return size
}
