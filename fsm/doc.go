// Package fsm is an implementation detail: the replicated state machine of a supnode cluster.
//
// [State.Apply] is a pure function from a state and a log entry to a new state and results. It uses
// no clock, randomness, goroutines or I/O; only raft.go, the adapter to Raft, has locks. The OTP
// rules of package supervisor run inside Apply, so every replica and every later leader reaches the
// same decision. Placements are chosen by the leader and carried in the entry.
//
// # The log
//
// An [Entry] is a batch of commands: reports from nodes and requests from clients. Apply checks the
// preconditions of each and returns a [Result]: OK, Stale (a precondition failed and nothing
// changed), Pending (the outcome follows under the request's key) or Refused. [Encode] and [Decode]
// wrap an entry with a version and a checksum. An entry that fails verification stops the node.
//
// # Layers
//
// The prefix of a file's name gives its layer. From the bottom up:
//
//	log_, record_, settings, limits       commands and records
//	state                                 State, and the queries and problems that rules share
//	edit                                  txn, and changes that keep records and indexes consistent
//	retention_                            revisions, checkpoints and the data of stopped trees
//	otp_                                  starts, stops, crashes and restart strategies
//	rollout, schedule_, session_, cluster the features built on them
//	apply                                 dispatch, and the next step of each operation
//	view_, check, snapshot, raft          readers, invariants and storage
//
// A file uses only its own and lower layers, except for the hooks that test/architecture lists.
// Methods of [State] only read. Changes are methods of txn, which only [State.Apply], recovery and
// the loading of snapshots create. The compat_ files hold code that only older versions reach.
//
// The features that deploy apps, such as bundles, secrets, volumes and routes, are in files named
// platform_FEATURE_LAYER.go. There the suffix gives the layer, so platform_volumes_edit.go belongs to
// edit. A reader who wants to understand supervision can skip them. test/architecture lists the few
// functions in them that the rules of supervision call.
//
// # Versions
//
// Replicas that run different releases must compute identical bytes. New fields therefore have a
// since tag (package format), and any change to Apply, including the wording of a stored message,
// is conditional on a feature of the state's version (package internal/format/feature). TestGoldenLogs
// replays logs written by earlier releases.
//
// # The slot guard
//
// A child's slot moves through Unplaced → Placed → Running → Stopping → Unplaced. It is freed only
// by a report from the incarnation that holds it or by the end of its node's session, so the state
// never allows a second copy. An incarnation is the cluster generation and the index of the entry
// that placed the child. Commands with on_disconnect: keep hold their slots beyond the session
// (session_disconnect.go).
//
// # Operations
//
// A supervisor has at most one operation in progress: a start, a stop, a group restart or an apply.
// The operation and the requests queued behind it are replicated and survive a leader change. After
// every change, advance derives the next step from the current state alone. After a [Bump] the state
// is held: nothing is placed and no stop is acknowledged until [Released].
//
// otp_queue.go has the operations of the queue. rollout_takeover.go begins with a table of the cases
// in which a request ends the operation in progress instead of waiting for it.
//
// Starting or losing many children is spread over several entries (apply_continuation.go), so a slot may
// briefly belong to an expired session. Large manifests are uploaded in parts (apply_stage.go).
//
// # Saved state
//
// A checkpoint is part of its child's record, and is detached while there is none (edit_checkpoints.go).
// The state of a removed child waits in a third place until a child returns or a request deletes it: keys with
// their records (edit_removed_keys.go), and other checkpoints alone (edit_unclaimed.go).
//
// # Rollouts
//
// Applies and rolling restarts give each affected child a [Step] (rollout.go). Together with moves,
// they share the turns of each replica set (rollout_replicas.go). Turns and dependencies are evaluated
// once per entry, after its commands (apply_pace.go). A rolling update takes this path:
//
//	submitApply       rollout_takeover.go  runs or queues the request
//	beginApply        rollout_apply.go     compares the manifest with the children
//	queueSteps        rollout.go           gives each changed child a step
//	advanceRollout    rollout_turns.go     finds the children that may take a turn
//	beginTurn         rollout_turns.go     saves the old spec and stops the child
//	startReplacement  rollout_replace.go   starts the new spec after the exit
//	releaseTurns      rollout_replicas.go  ends the turn once the replacement is available
//	adoptManifest     rollout_adopt.go     adds the new children after the last turn
//	finishApply       rollout_apply.go     records the revision and answers the request
//
// # The path of a crash
//
// The agent on the child's node notices the exit and reports it, and the leader puts the report into
// the log. Apply then calls these functions. Between requestPlacement and place, the leader chooses a
// node, and after assignNode it orders that node's agent to start the child. The package comments of
// node/internal/leader and node/internal/agent trace those steps.
//
//	report            otp_report.go   accepts the agent's report if the incarnation matches
//	exited            otp_report.go   ends the incarnation
//	exitActionOf      otp_exit.go     chooses an action from the restart type and the operation
//	free              edit.go         frees the slot and emits child_stopped
//	runExitAction     otp_exit.go     performs the action
//	handleCrash       otp_crash.go    restarts the child or stops the supervisor
//	countCrash        otp_crash.go    checks the restart intensity
//	queueRecovery     otp_manage.go   queues the child to start
//	requestPlacement  edit.go         asks for a node when the child may start
//	restartGroup      otp_group.go    then restarts the siblings, if the strategy selects any
//	place             otp_pending.go  validates the node that the leader chose
//	assignNode        edit.go         records the new incarnation
//	markRunning       otp_report.go   records that init returned and emits child_restarted
//
// # Terms
//
//   - slot: a child's exclusive right to run on one node, held from Placed on
//   - due: waiting for earlier siblings or dependencies; wanting: waiting for a node
//   - group: children that restart together under one_for_all or rest_for_one
//   - change: an apply to a running supervisor; a child's [Part] is its role in the change
//   - singly: as a rolling update; a child's [Swap] is the data needed to revert it
//   - step: a child's share of a rollout; turn: its permission to be out of service for a replacement
//   - heir: a new child that replaces a removed one in the same turn, as in a rename
//   - parked: stopped by an apply that removes it without an heir, and kept until the apply has succeeded
//   - copy: one of the workers of a tree that share a route or published port; proven: trusted to stand in
//   - hastened: a new copy that starts before the turn of the last old one
//   - peer: one of the children of a tree that run the same program on separate volumes
//   - available: running for min_healthy_time; serving: running, reachable and not unready
//   - tree: the data of a top-level supervisor that outlives its children, such as its revisions
//   - dynamic child: a child that no manifest declares; key: one that is made from a template by name
//   - unclaimed: a checkpoint whose child only a request can bring back, or an orphan before version 12;
//     an [Orphan] is instead a command that was given up on a lost node
//   - editable: copied by this entry, which may therefore modify it. An edit can replace a record, so
//     callers continue with the returned record or look it up again.
//   - touched: modified by this entry and due to be advanced
//   - key, again: a variable named key of type string is instead a request's idempotency key, and a
//     [sup.Key] is the path of any child
//   - apply: a request that updates a supervisor to match a manifest, unlike the method [State.Apply]
//   - command: an item of a log entry, or else a child that runs a program; actor: a child in Go
//   - first start: the time until [Child.Started]. A failure then fails a request instead of being retried.
//   - rollback: the apply of an earlier revision, or else an actor's exit that discards unsaved state
//   - halted: stopped on request, with its record kept; passive: halted until a message arrives
//   - job: a command that counts as started only once it has finished
//   - project: a supervisor made from a Compose file; service: one of its children
//   - expanded manifest: lists every replica; collapsed manifest: has one child for each replica set
//   - member: a node of the cluster, or else a child of a replica set
//   - session: one registration of a node, which lasts while the node renews its lease
//   - cluster time: a clock in ns that never goes back; agreed time: the servers' wall time in Unix ms
//   - seat: a sequence number that orders waiting and placed slots
//   - counted, of a crash or restart: charged to the restart intensity. [Child.RestartCount] also
//     includes uncounted restarts.
//   - recovery: the restore of a cluster, which causes a [Bump]. In queueRecovery it is instead the
//     restart of a failed child, and otp_recovery.go explains [Child.Recovering].
//
// # Conventions
//
// sv is a supervisor with its children and indexes, and rec is its record. c is a child, or the command
// that a handler applies. p is a problem, which is nil on success. Checks such as mayStart and mayApply
// return a problem too, so nil means that they allow the request. An empty case of a switch exempts its
// condition from the later cases. A comment "any order" says why the order of a map cannot affect the result.
//
// Codes such as S12 cite the rules in docs/internals/supervision.md, those with C the invariants of
// [State.Check], and the others the rules in docs/internals/protocol.md.
//
// # Reading
//
// [Node], [Supervisor] and [Child] records are immutable, so readers may keep them. [State.Capture]
// copies only pointers, and the snapshot is encoded concurrently with Apply. Equal states have equal
// snapshots. [State.Check] verifies all invariants.
package fsm

// # Add a log command
//
// A log command is a change of the replicated state. Elsewhere, a command is a child that runs a
// program.
//
//  1. Define its struct with cbor tags, and add a pointer to it to Command (fsm/log_command.go) with
//     cbor and since tags. A json tag on the pointer names the feature when an older cluster refuses
//     the command.
//  2. Write its handler as a method of txn, and check its preconditions there. The name of its file
//     must give a layer that fsm/doc.go lists.
//  3. Declare it in commandKinds (fsm/apply_commands.go). Dispatch, idempotency, authorization between
//     nodes and the audit event follow from this entry; the backend's Do then accepts a clientCommand.
//     If it can start a child, use startingCommand and say what it would start (fsm/apply_intent.go).
//     Wrap the handler in immediate if the request is never pending. A command that only the leader or
//     an agent sends is a systemCommand.
//
//	clientCommand((*txn).stopChild, func(c *StopChild) summary {
//		return summary{role: sup.RoleOperator, reason: "stop_child", key: c.Key}
//	}),
//
//  4. Generate it in the combined property test, which fails in the integration tier until you do.
//     Give it, and each of its flags, a row in operations (fsm/losses_operations_test.go), which
//     records what a command interrupts or deletes.
//  5. List it as activity or housekeeping in node/internal/leader/activity_test.go. A periodic log
//     command that starts no timer also belongs in isHousekeeping, or it keeps an idle cluster
//     writing.
//  6. If clients can send it, add it to startsNothing or, for a startingCommand, to routes
//     (node/internal/admission/admission_test.go).
//  7. Regenerate the derived files.
//
// Input that is invalid in any state is refused before it enters the log, in Prepare
// (node/internal/request).
//
// # Add a placement constraint
//
//  1. Add its spec field as supervisor/doc.go describes, and validate it in supervisor/constraint.go.
//  2. Add an entry to constraints (fsm/state_constraints.go). class encodes what the rule reads from a
//     child, and excludes gives the reason that a node cannot run the child. Apply, the leader,
//     drains, rebalancing and dry runs all use this list.
//  3. If the rule limits what runs together on a node, also set competes and full, and tally what a
//     proposed placement takes in Planned.Add, in the same file. The leader then counts its
//     uncommitted placements and retries when room is freed, and rebalancing leaves such children in
//     place. Omit excludes if only the leader should check the rule; dry runs then need a check of
//     their own, like overflow (fsm/view_dry_run.go).
//  4. If the rule selects nodes as require does, also add it to two functions that do not use the
//     list. Node.matches (fsm/state_per_node.go) chooses the nodes of a per-node set, and
//     GroupRestriction (fsm/platform_volumes_state.go) checks a node for all children that share a
//     volume.
