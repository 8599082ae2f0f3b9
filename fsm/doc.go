// Package fsm is the replicated state of a supnode cluster and its only way to change: Apply.
//
// It is a pure function from (state, entry) to (state, results): it knows no clock, no random number, no goroutine, no
// disk and no network (raft.go alone, which gives a State to Raft, has locks and channels). The OTP rules of package
// supervisor run inside Apply, on the exact committed state, so that every replica and every later leader comes to the
// same decision. Placement is data in the entry (S30).
//
// # The log
//
// An Entry batches Commands: facts that nodes report, and requests of clients. Each has preconditions that Apply checks and
// a Result of its own: OK, Stale (the precondition does not hold, nothing changed), Pending (its outcome follows under the
// request's key) or Refused. After the commands an entry's Placements give nodes to slots that want one, and its Unplaced
// say for which there is none. Encode and Decode put an entry into an envelope with a version and a checksum; an entry
// that does not check out stops the node.
//
// The state has a version (package format). A field that a later one brought has a since tag, and whatever Apply does
// otherwise than the released program asks for State.Version: TestGoldenLogs replays what that one wrote.
//
// # The slot guard
//
// A child's slot goes Unplaced → Placed → Running → Stopping → Unplaced. It is freed only by a report of the very
// incarnation that it holds, or by the end of its node's session; so there is never a second copy that the state knows of.
// An incarnation is (generation, index of the entry that placed the child): it rises with every placement.
//
// # Operations
//
// A supervisor has at most one operation in the state, so a start, a stop, a group restart or a change of its manifest
// survives its leader. Requests that have to wait for it wait in the supervisor's queue. Whatever changed a supervisor,
// advance then takes the next step: it looks at levels only (what is to go down, what is due, what is on its way), never at
// what happened. After a Bump the state is Held: until Released nothing is placed and no stop is acknowledged.
//
// The start of many children and the loss of a node that has them go on over several entries (continuation.go): a held slot may so
// be that of a session which is over. Large manifests come in parts (stage.go).
//
// # The life of a crash
//
//	report        report.go      the agent's word; taken only when the slot holds that very incarnation
//	exited        report.go      the incarnation is over
//	fateOf        exit_action.go        what becomes of the child: by its restart type, or by what its supervisor is about
//	free          edit.go        the slot is free; child_stopped
//	meet          exit_action.go        carries the fate out
//	crashed       crashcount.go  it is to run again
//	count         crashcount.go  the restart window; when it is full: exceeded (stop.go), or a wait
//	again         manage.go      it is due, and the restart is counted for the child (S22)
//	wish          edit.go        its turn has come: the slot wants a node
//	restartGroup  group.go       who goes down and comes up with it, by the strategy
//	place         placement.go   the node that the leader chose (node/leader/placement.go), in the same entry or a later one
//	seat          edit.go        the slot holds that node
//	runs          report.go      its init has returned; child_restarted
//
// # Words
//
//   - supervisor: the working state of one supervisor, its record and its direct children; a child that is a supervisor has one of its own
//   - slot: a child's right to run on one node; held from Placed on
//   - due: to start when its turn comes; wants: to be given a node now
//   - a group goes down, then up: restart of several children in order (one_for_all, rest_for_one)
//   - change: an apply of a manifest to a supervisor that runs; a child's Part is what the change does to it
//   - singly: how a change goes about children that don't depend on each other; a child's Swap is what was in its place before
//   - touched: changed in this entry, so advance has to look at it
//   - seat: a number that orders slots by when they began to want, or to hold, a node
//
// # Reading
//
// Records (Node, Supervisor, Child) are immutable: readers may keep them. Capture copies pointers only, so a snapshot is
// taken between two entries and encoded beside Apply; equal states have equal bytes. Check verifies all invariants.
package fsm
