package actor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/supnode/supnode/actor/internal/txn"
	"github.com/supnode/supnode/internal/actors/stored"
	"github.com/supnode/supnode/supervisor"
)

// Between handlers, a group commits once it has this many transactions or this age.
const maxGroup, maxGroupAge = 256, 10 * time.Millisecond

// A group collects the transactions of an entity that share a commit, and holds their answers until then. It opens with
// the first transaction that changes something. Only the goroutine that runs the handlers uses it.
type group struct {
	store *store
	state []byte // includes the open transactions
	zero  []byte // the state with which a key may be deleted

	count   int // of the open transactions, including those that only read or have failed
	opened  time.Time
	changes []AlarmChange // prepared
	answers []heldAnswer
	failure error // of a commit, after which the incarnation rolls back

	running   transaction
	replyForm form // of the call that is being served
}

// heldAnswer is the encoded result of a call that waits for its commit.
type heldAnswer struct {
	call  *deferredReply
	reply any
	err   error
}

var _ txn.Group[AlarmChange, Message] = (*group)(nil)

func init() {
	txn.Open = func(ctx context.Context, state, zero []byte) any {
		c := From(ctx).cell
		s := c.store()
		s.group = &group{store: s, state: state, zero: zero}
		c.isEntity = true
		return s.group
	}
}

// errEntity refuses a write that would bypass the transactions of an entity.
var errEntity = errors.New("an entity changes its state and its alarms only through its transaction")

// group returns the group of an entity.
func (c *cell) group() *group { return c.more.store.group }

// commitGroup commits the open transactions, if c is an entity, and rolls back if that fails.
func (c *cell) commitGroup() {
	if c.isEntity && c.group().Commit() != nil {
		c.rollBack()
	}
}

func (g *group) isOpen() bool { return g.count > 0 }

func (g *group) isDue() bool {
	return g.count >= maxGroup || g.isOpen() && time.Since(g.opened) >= maxGroupAge
}

// State implements txn.Group.
func (g *group) State() []byte { return g.state }

// add adds a transaction, after it has committed the earlier ones if the commit has no room for all.
func (g *group) add(state []byte, changes []AlarmChange) error {
	alarms, sent := g.measure(g.changes, changes)
	if size := len(state) + alarms + sent[1]; size > MaxCheckpoint {
		return fmt.Errorf("%w: its state has %d bytes, its alarms %d and its new messages %d, and together they may have %d",
			txn.ErrTooLarge, len(state), alarms, sent[1], MaxCheckpoint)
	} else if size+sent[0] > MaxCheckpoint {
		if err := g.Commit(); err != nil {
			return err
		}
	}
	if !g.isOpen() {
		g.opened = time.Now()
	}
	g.count++
	g.state, g.changes = state, append(g.changes, changes...)
	return nil
}

// measure returns the bytes of the alarms after two lists of prepared changes, and those of each list's messages.
func (g *group) measure(earlier, later []AlarmChange) (alarms int, sent [2]int) {
	s := g.store
	s.mu.Lock()
	defer s.mu.Unlock()
	changed := map[string]int{}
	for i, changes := range [][]AlarmChange{earlier, later} {
		for _, change := range changes {
			if isSend(change) {
				sent[i] += change.prepared.Size()
			} else {
				changed[change.name] = change.prepared.Size()
			}
		}
	}
	for _, a := range s.pending {
		if _, ok := changed[a.Name]; !ok {
			alarms += a.Size()
		}
	}
	for _, size := range changed {
		alarms += size
	}
	return alarms, sent
}

// hold keeps the answer to the call that is being served until the open transactions have committed, because even an
// error may reveal them. It reports false if the answer can leave at once.
func (g *group) hold(reply any, err error) bool {
	if !g.isOpen() && g.failure == nil {
		return false
	}
	g.answers = append(g.answers, heldAnswer{g.store.cell.postpone(), reply, err})
	if g.failure != nil {
		g.answer()
	}
	return true
}

// Commit implements txn.Group.
func (g *group) Commit() error {
	if g.isOpen() {
		g.failure = g.store.checkpoint(encodedState{data: g.state}, g.changes, "")
		g.count, g.changes = 0, nil
		g.answer()
	}
	return g.failure
}

// answer sends the held answers. After a failed commit, no caller gets a HandlerError, which promises that its
// transaction has not committed and was judged on a state that has.
func (g *group) answer() {
	c := g.store.cell
	for _, a := range g.answers {
		switch {
		case g.failure == nil:
			a.call.send(a.reply, a.err)
		case isRejected(g.failure):
			a.call.send(nil, c.messageError(a.call.typ, fmt.Errorf("%s: %w", stored.RefusedCommit, g.failure)))
		default:
			a.call.send(nil, fmt.Errorf("%w: its commit failed: %s", ErrOutcomeUnknown, text(g.failure)))
		}
	}
	g.answers = nil
}

// isKey reports whether the child is a key of a template, rather than a fixed or generated child.
func (c *cell) isKey(ctx context.Context) (bool, error) {
	k, cluster := c.slot.key, c.slot.sys.o.Cluster
	if cluster == nil || supervisor.ChildID(k.Child).IsGenerated() {
		return false, nil
	}
	if known := c.behavior.keysOf.Load(); known != nil && *known == k.Supervisor {
		return true, nil
	}
	info, err := cluster.Supervisor(ctx, supervisor.Name(k.Supervisor))
	if err != nil || info.Strategy != supervisor.SimpleOneForOne {
		return false, err
	}
	c.behavior.keysOf.Store(&k.Supervisor)
	return true, nil
}

// deleteIfEmpty deletes a key that passivates without anything to remember. It runs after the drain, which has
// handled the messages that arrived meanwhile. It judges the stored state, so a migration deletes nothing.
func (g *group) deleteIfEmpty() {
	s, c := g.store, g.store.cell
	s.mu.Lock()
	defer s.mu.Unlock()
	c.mu.Lock()
	m := c.more
	passivates := m.idle != nil && m.idle.asked && m.exit.Reason == Shutdown
	empty := m.saved == nil || bytes.Equal(m.saved, g.zero)
	c.mu.Unlock()
	if passivates && empty && len(s.pending) == 0 && !s.sealed && !s.inDoubt && g.failure == nil {
		s.sealed = true
		_ = s.write(AlarmWrite{Delete: true}, nil) // otherwise the key stays, passive and empty
	}
}
