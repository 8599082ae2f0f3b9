package history

// The kinds of client operations.
const (
	OpStart     = "start"
	OpTerminate = "terminate"
	OpRestart   = "restart"
	OpRead      = "read" // of a Call
)

// The outcomes of client operations.
const (
	OK      = "ok"      // acknowledged
	Refused = "refused" // rejected without effect
	Maybe   = "maybe"   // no answer in time
)

// Op is one client operation on a child, from its first attempt to its last answer. Attempts share one idempotency key.
type Op struct {
	Key
	Kind     string  `json:"kind"`
	Invoked  Instant `json:"invoked"`
	Returned Instant `json:"returned"`
	Outcome  string  `json:"outcome"`
	Attempts int     `json:"attempts"`
	Detail   string  `json:"detail,omitempty"` // of a refusal or of the last failure
	Index    uint64  `json:"index,omitempty"`  // of a state that has it, read after the answer; 0 = long before any recovery
	Lost     bool    `json:"lost,omitempty"`   // lost in a recovery
}

// Unread is the Index of an operation after which no state could be read.
const Unread = 1<<64 - 1

// Recovery records a recovery from one server's disk. Writes after its last entry may be lost.
type Recovery struct {
	At    Instant `json:"at"` // when all servers of the previous cluster had stopped
	Node  string  `json:"node"`
	Index uint64  `json:"index"` // of the last entry of its log
}

// entryBits is the number of low bits of an incarnation that hold its log index. The rest hold the
// generation.
const entryBits = 40

// Forgets reports whether a run was placed by an entry that the recovery lost.
func (r Recovery) Forgets(l Life) bool {
	return l.Start < r.At && l.Incarnation&(1<<entryBits-1) > r.Index
}

// Call is one client operation on a shared child, which acts as a register whose value is set at
// start.
type Call struct {
	Op
	Client      int    `json:"client"`          // each client's calls are sequential
	Value       string `json:"value,omitempty"` // the unique value of a start, or the value that a read returned
	Code        string `json:"code,omitempty"`  // of a refusal; of a read: child_not_found
	Incarnation uint64 `json:"incarnation,omitempty"`
	Index       uint64 `json:"index,omitempty"` // of a read: of the state that it saw
}
