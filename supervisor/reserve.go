package supervisor

// MaxReserve bounds the memory that one command can reserve, and a node's capacity.
const MaxReserve Size = 1 << 44

// Reserve is the share of a node that a command is expected to use. It guides placement only;
// [Limits] restricts what the command can use.
type Reserve struct {
	Memory Size `json:"memory" doc:"Memory that a node must have free for the command, such as \"512MiB\"." cbor:"1,keyasint"`
}

// NodeMemory is the memory that commands can reserve on a node.
type NodeMemory struct {
	CapacityBytes int64 `json:"capacity_bytes" doc:"node.capacity.memory, or else the memory of the host or of the node's cgroup."`
	ReservedBytes int64 `json:"reserved_bytes" doc:"Sum of the reservations on the node. It can exceed the capacity, for example after that was lowered."`
}

func (v *validator) reserve(at string, c ChildSpec) {
	switch {
	case c.Reserve == nil:
	case c.Behavior != ExecBehavior:
		v.add(at+"reserve", "only a command can reserve memory")
	case c.Reserve.Memory <= 0 || c.Reserve.Memory > MaxReserve:
		v.add(at+"reserve.memory", "must be more than 0 and at most %s, such as 512MiB", MaxReserve)
	}
}
