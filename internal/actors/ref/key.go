package ref

// Key identifies a child across its incarnations.
type Key struct {
	Supervisor string `json:"supervisor"`
	Child      string `json:"child"`
}

func (k Key) String() string { return k.Supervisor + "/" + k.Child }

// Incarnation is the fencing token of one start of a child. It increases with every start and stays
// below 2^53.
type Incarnation uint64
