package recovery

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/consensus/replica"
)

// maxListedLosses bounds the discarded entries that a replay lists.
const maxListedLosses = 20

// StateMachine is the part of fsm.FSM that a replay uses.
type StateMachine interface {
	Apply(*raft.Log) any
	Applying() *raft.Log
}

// Replay applies the log of a stopped server to the state of its snapshot.
type Replay struct {
	FSM     StateMachine
	Before  uint64       // commands from this index on are discarded; 0 keeps all
	Salvage bool         // continue after a panic, because the state will be rebuilt
	Warn    func(string) // reports a stalled entry; may be nil

	// These describe the snapshot before Run, and the end of the log afterwards. Discarded entries
	// count too: their indexes must not be reused, and the servers that they added must be declared lost.
	Term, Index uint64
	Servers     raft.Configuration

	Losses []string
}

// Run replays the entries after Index. If ctx ends first, the FSM must not be used again.
func (r *Replay) Run(ctx context.Context, log raft.LogStore) error {
	last, err := log.LastIndex()
	switch {
	case err != nil:
		return err
	case r.Before > max(last, r.Index):
		return fmt.Errorf("cannot recover before entry %d: the log ends at entry %d; use a server that has logged the failure",
			r.Before, max(last, r.Index))
	case r.Before != 0 && r.Before <= r.Index:
		return fmt.Errorf(
			"cannot recover before entry %d: the snapshot already includes entry %d; restore an older snapshot with --from instead",
			r.Before, r.Index)
	}
	if r.Warn != nil {
		var watcher sync.WaitGroup
		stop := make(chan struct{})
		watcher.Go(func() { replica.WatchStalls(r.FSM, replica.StallInterval, stop, r.warnOfStall) })
		defer watcher.Wait()
		defer close(stop)
	}
	var discarded []string
	for index := r.Index + 1; index <= last; index++ {
		entry := new(raft.Log)
		if err := log.GetLog(index, entry); err != nil {
			return fmt.Errorf("read entry %d of the log: %w", index, err)
		}
		switch {
		case entry.Type == raft.LogConfiguration:
			r.Servers = raft.DecodeConfiguration(entry.Data)
		case entry.Type != raft.LogCommand:
		case r.Before == 0 || index < r.Before:
			if err := r.apply(ctx, entry); err != nil {
				return err
			}
		case index == r.Before || hasRequest(entry):
			discarded = append(discarded, fmt.Sprintf("entry %d is discarded: %s", index, replica.DescribeEntry(entry)))
		}
		r.Term, r.Index = entry.Term, entry.Index
	}
	if more := len(discarded) - maxListedLosses; more > 0 {
		discarded = append(discarded[:maxListedLosses], fmt.Sprintf("%d more entries with requests are discarded", more))
	}
	r.Losses = append(r.Losses, discarded...)
	return nil
}

func (r *Replay) apply(ctx context.Context, entry *raft.Log) error {
	panicked := make(chan any, 1)
	go func() { // abandoned if ctx ends, because Apply cannot be interrupted
		defer func() { panicked <- recover() }()
		r.FSM.Apply(entry)
	}()
	select {
	case <-ctx.Done():
		return fmt.Errorf("replay interrupted at entry %d (%s): %w", entry.Index, replica.DescribeEntry(entry), ctx.Err())
	case p := <-panicked:
		if p != nil && !r.Salvage {
			return fmt.Errorf("cannot apply entry %d (%s): %v; --before %[1]d keeps everything before it, and --salvage skips such entries",
				entry.Index, replica.DescribeEntry(entry), p)
		}
		if p != nil {
			r.Losses = append(r.Losses, fmt.Sprintf("entry %d was not fully applied: %v", entry.Index, p))
		}
		return nil
	}
}

func (r *Replay) warnOfStall(entry *raft.Log, elapsed time.Duration) {
	r.Warn(fmt.Sprintf(
		"entry %d (%s) has been replaying for %s; if it does not finish, interrupt this command and repeat it with --before %[1]d",
		entry.Index, replica.DescribeEntry(entry), elapsed))
}

func hasRequest(entry *raft.Log) bool {
	e, _ := fsm.Decode(entry.Data) // an entry that cannot be decoded is discarded like any other
	return slices.ContainsFunc(e.Commands, func(c fsm.Command) bool { return c.Request != nil })
}
