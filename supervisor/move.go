package supervisor

// Move is one step of a rebalance plan.
type Move struct {
	Supervisor Name     `json:"supervisor" cbor:"1,keyasint"`
	Child      ChildID  `json:"child" cbor:"2,keyasint"`
	From       NodeName `json:"from_node" cbor:"3,keyasint"`
	To         NodeName `json:"to_node" cbor:"4,keyasint"`
	// Incarnation is the run to move. The move is skipped if the child has restarted since.
	Incarnation Incarnation `json:"-" cbor:"5,keyasint"`
}

// Key names the child.
func (m Move) Key() Key { return Key{Supervisor: m.Supervisor, Child: m.Child} }

// RebalanceOptions configures the Rebalance of a node or a client.
type RebalanceOptions struct {
	Max    int  // the most children to move, up to 1,000; 0 means 1,000
	DryRun bool // return the moves without making them
}
