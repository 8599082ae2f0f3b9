package fsm

// Limits of the replicated state. A request that would exceed one fails with quota_exceeded or busy
// and has no effect.
const (
	MaxDetail       = 4096        // bytes of an exit's detail
	MaxWords        = 512         // bytes of a command's last output
	MaxEnded        = 100         // removed children per supervisor whose last exit is kept
	maxReason       = 1024        // bytes of the reason of a stop
	MaxNodes        = 10_000      // members ever seen
	maxSupervisors  = 100_000     // supervisors that are not stopped
	maxChildren     = 1_000_000   // children of one supervisor
	MaxChanges      = 50_000      // children that one change of a manifest concerns
	maxQueue        = 1_000       // requests that wait for one supervisor's operation
	MaxStopped      = 1_000       // stopped supervisors without state that stay readable (S37)
	MaxRevisions    = 10          // manifests in the history of a supervisor
	maxKeys         = 1_000_000   // requests whose outcome is kept (S36)
	maxPending      = 100_000     // requests that wait for their outcome
	maxStaged       = 16          // requests whose parts are staged
	MaxKey          = 255         // bytes of a request's key
	MaxReply        = 64 << 10    // bytes of a call's reply kept for retries
	MaxReplies      = 64 << 20    // bytes of all replies that are kept
	MaxCheckpoint   = 64 << 10    // bytes of a child's checkpoint
	MaxCheckpoints  = 64 << 20    // bytes of all checkpoints of a supervisor
	maxMessages     = 64 << 20    // bytes of the undelivered messages that a supervisor's children have sent
	maxNames        = 10_000      // global names of children
	MaxMoves        = 1_000       // children that one Rebalance may move
	maxLostAtStart  = 3           // placements that a first start may lose to nodes (S12)
	maxNested       = 128         // levels of CBOR; a manifest takes three for each level of supervisors
	defaultHistory  = 64 << 20    // default size of the event history
	keyLife         = 24 * 3600e9 // ns for which the outcome under a client's idempotency key is kept
	ownKeyLife      = 1800e9      // the same for a key that a node has generated
	stagedLife      = 60e9        // idle timeout of staged parts
	deliverLife     = 1800e9      // timeout of an unreported Deliver
	maxHistoryChunk = 64 << 10    // bytes of one chunk of the event history
)

// maxFrame bounds one frame of a snapshot, in bytes.
const maxFrame = 1 << 30
