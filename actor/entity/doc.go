// Package entity provides actors whose state the runtime owns, and whose handlers are transactions. A [Kind] has one
// entity for each key, which begins with the zero value of its state:
//
//	var Add = actor.DefineCall[int, int]("add")
//
//	counters := entity.New[int]("counters")
//	counters.OnCall(Add, func(tx *entity.Tx[int], by int) (int, error) {
//		tx.State += by
//		return tx.State, nil
//	})
//
// Register the kind like any behavior, start its supervisor with [Kind.Ensure] or a manifest, and call a key:
//
//	count, err := Add.Call(ctx, counters.Ref(n, "ann@example.com"), 1)
//
// # Transactions
//
// If a handler returns nil, its state, alarms and messages commit together with the removal of its own alarm or durable
// message. Only then is the caller answered. Calls that are queued at the same time share a commit, and a handler that
// changes nothing writes nothing.
//
// An error or a panic discards the transaction, and the entity keeps running. So does a state or message that
// would not decode intact, a reply that cannot be encoded, and [ErrTooLarge]. The caller then gets an
// *actor.HandlerError, which always means that the transaction did not commit. A failed alarm or durable message is
// retried forever, and a failed cast is logged.
//
// If a commit fails, the entity restarts from what the cluster has stored. Its callers get an *actor.NoAnswerError,
// which is actor.ErrOutcomeUnknown unless the cluster has refused the commit. A call that times out may still commit.
//
// # State
//
// Each handler gets its own copy of the state, decoded from JSON, in which the maps of all structs are allocated. To
// change the type, see actor.VersionedState and its neighbors. A migration must be deterministic, because a handler
// that changes nothing does not save its result.
//
// An idle key stops, and is deleted if it has no alarms and its stored state is zero or missing. Empty maps count as
// zero. To delete a key, assign the zero value to its state.
//
// An actor that owns a connection or a goroutine, or that has arguments, needs actor.New instead.
package entity
