package leader

import (
	"context"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Ask proposes a client's request and returns its result at the commit: OK, Refused, or Pending
// when its outcome follows under the request's key. An error is ErrOver or the context's error, and
// means that the outcome is unknown.
func (d *Driver) Ask(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	if large := Split(c, MaxPlacements); large != nil {
		return d.askInParts(ctx, c, large)
	}
	return d.ask(ctx, c)
}

// askInParts stages a manifest that is too large for one entry in parts (F1), unless it would be
// refused.
func (d *Driver) askInParts(ctx context.Context, c fsm.Command, large *Manifest) (fsm.Result, error) {
	// After a linearizable read, the state that View shows has every acknowledged change.
	if _, err := d.ReadIndex(ctx); err != nil {
		return fsm.Result{}, err
	}
	var answer fsm.Result
	var answered, whole bool
	d.opts.View(func(st *fsm.State) {
		whole = !feature.StagedManifests.In(st.Version())
		answer, answered = st.Refusal(&c)
	})
	switch {
	case whole:
		return d.ask(ctx, c)
	case answered:
		return answer, nil
	}
	for {
		var next fsm.Command
		d.opts.View(func(st *fsm.State) { next = large.Next(st) })
		res, err := d.ask(ctx, next)
		if err != nil || next.Stage == nil || res.Status == fsm.Refused {
			return res, err
		}
	}
}

// ask proposes a client's request in a single entry.
func (d *Driver) ask(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	reply := make(chan fsm.Result, 1)
	return roundTrip(ctx, d, input{ev: Asked{ID: d.lastID.Add(1), Command: c}, result: reply}, reply)
}

// AskAll is like Ask for several small commands. It wakes the loop once, so that they can share an entry. After an
// error, the outcome of each is unknown.
func (d *Driver) AskAll(ctx context.Context, commands []fsm.Command) ([]fsm.Result, error) {
	replies := make([]chan fsm.Result, len(commands))
	for i := range commands {
		replies[i] = make(chan fsm.Result, 1)
		in := input{ev: Asked{ID: d.lastID.Add(1), Command: commands[i]}, result: replies[i]}
		select {
		case d.inputs <- in:
			continue
		default:
			signal(d.wake) // the queue may be full of inputs for which it was not woken
		}
		select {
		case d.inputs <- in:
		case <-d.termCtx.Done():
			return nil, ErrOver
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	signal(d.wake)
	results := make([]fsm.Result, len(commands))
	for i, reply := range replies {
		var err error
		if results[i], err = awaitReply(ctx, d, reply); err != nil {
			return nil, err
		}
	}
	return results, nil
}

// ReadIndex returns the index up to which a state must be applied to answer a read that begins now
// (R1). The error is ErrOver, the context's error, or a *supervisor.Problem when too many reads
// wait.
func (d *Driver) ReadIndex(ctx context.Context) (uint64, error) {
	return d.readIndex(ctx, d.opts.Voters.Committed())
}

// Barrier is like ReadIndex, but waits for a new entry. Every change of the servers that was proposed
// earlier is then committed.
func (d *Driver) Barrier(ctx context.Context) (uint64, error) { return d.readIndex(ctx, 0) }

func (d *Driver) readIndex(ctx context.Context, committed uint64) (uint64, error) {
	reply := make(chan uint64, 1)
	index, err := roundTrip(ctx, d, input{ev: ReadAsked{ID: d.lastID.Add(1), Committed: committed}, index: reply}, reply)
	if err == nil && index == 0 {
		return 0, &sup.Problem{Code: sup.CodeBusy, Bound: MaxReads, Detail: "the leader has too many reads waiting; try again later"}
	}
	return index, err
}

// roundTrip passes an input to the loop and waits for its reply. A reply that was sent before the
// term ended takes precedence over ErrOver.
func roundTrip[T any](ctx context.Context, d *Driver, in input, reply <-chan T) (answer T, err error) {
	select {
	case d.inputs <- in:
		signal(d.wake)
	case <-d.termCtx.Done():
		return answer, ErrOver
	case <-ctx.Done():
		return answer, ctx.Err()
	}
	return awaitReply(ctx, d, reply)
}

func awaitReply[T any](ctx context.Context, d *Driver, reply <-chan T) (answer T, err error) {
	select {
	case answer = <-reply:
		return answer, nil
	case <-ctx.Done():
		return answer, ctx.Err()
	case <-d.termCtx.Done():
	}
	select {
	case answer = <-reply:
		return answer, nil
	default:
		return answer, ErrOver
	}
}

// LeaseLeft returns an upper bound on a node's remaining lease in nanoseconds, or false if this
// leader has granted it none. It may be negative. It does not wait for the loop.
func (d *Driver) LeaseLeft(n sup.NodeName) (left int64, ok bool) {
	d.mu.Lock()
	until, ok := d.leases[n]
	d.mu.Unlock()
	if !ok {
		return 0, false
	}
	return until - d.opts.Clock.Now(), true
}
