package leader

// Queues holds the driver's queue lengths, for monitoring.
type Queues struct {
	Inputs   int // events that wait for the machine; at most 16,384
	Entries  int // proposed, not yet handed to the log; at most MaxInFlight
	InFlight int // handed to the log, not yet applied; at most MaxInFlight
}

// Queues returns the current queue lengths.
func (d *Driver) Queues() Queues {
	return Queues{Inputs: len(d.inputs), Entries: len(d.entries), InFlight: len(d.futures)}
}
