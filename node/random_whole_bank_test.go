package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/entity"
	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

// bank is the workload of keys, checkpoints, idempotency keys, alarms and durable messages. Each deposit must take
// effect once or not at all, and as its caller was told.
type bank struct {
	*whole
	offered sync.Map // the IDs of the credits that a handler has seen

	mu       sync.Mutex // guards deposits
	deposits []deposit  // by ID
}

// A deposit is saved by From, which credits it to To in a durable message and sets an alarm for it.
type deposit struct {
	ID       int
	From, To string
	Keyed    bool // it has an idempotency key
	Acked    bool
	Refused  bool // the caller was told that it had no effect
	Retried  bool // by the audit
}

type account struct{ Saved, Credited, Rung []int }

var (
	depositCall = actor.DefineCall[deposit, int]("whole.deposit")
	readCall    = actor.DefineCall[struct{}, account]("whole.read")
	creditCast  = actor.DefineCast[int]("whole.credit")
	ringCast    = actor.DefineCast[int]("whole.ring")

	errFlaky = errors.New("the database is down")
)

const accounts = "app/accounts"

func (w *whole) bank() []workload {
	b := &bank{whole: w}
	return []workload{
		{name: "deposits", behaviors: b.accountBehavior, use: b.deposit, audit: b.audit},
		{name: "impatient deposits", use: b.depositImpatiently, isBurst: true},
	}
}

// accountEntities is accountBehavior for the seeds whose accounts are entities.
func (b *bank) accountEntities(fails func() bool) actor.Behavior {
	kind := entity.New[account]("account")
	kind.Supervisor, kind.IdleTimeout = accounts, 300*time.Millisecond
	kind.OnCall(depositCall, func(tx *entity.Tx[account], d deposit) (int, error) {
		tx.State.Saved = append(tx.State.Saved, d.ID)
		tx.Send(kind.Ref(tx, d.To), creditCast.With(d.ID))
		tx.SetAlarm(fmt.Sprint("a", d.ID), tx.Now().Add(b.upTo(time.Second)), ringCast.With(d.ID))
		if fails() {
			return 0, errFlaky
		}
		return d.ID, nil
	})
	kind.OnCast(creditCast, func(tx *entity.Tx[account], id int) error {
		if _, seen := b.offered.LoadOrStore(id, true); seen {
			b.note("%s", redelivered)
		}
		tx.State.Credited = append(tx.State.Credited, id)
		if fails() {
			return errFlaky
		}
		return nil
	})
	kind.OnCast(ringCast, func(tx *entity.Tx[account], id int) error {
		tx.State.Rung = append(tx.State.Rung, id)
		return nil
	})
	kind.OnCall(readCall, func(tx *entity.Tx[account], _ struct{}) (account, error) { return tx.State, nil })
	return kind
}

// hasEntities alternates with each round of the scenarios.
func (b *bank) hasEntities() bool { return *wholeEntities || b.seed/uint64(len(scenarios))%2 == 0 }

func (b *bank) accountBehavior(*process) []actor.Behavior {
	fails := func() bool { return b.flaky.Load() && b.chance(0.3) }
	if b.hasEntities() {
		return []actor.Behavior{b.accountEntities(fails)}
	}
	behavior := actor.New("account", func(c *actor.Context, _ struct{}) (*account, error) {
		a := &account{}
		c.Restored(a)
		if fails() {
			return nil, errFlaky
		}
		c.PassivateAfter(300 * time.Millisecond)
		return a, nil
	})
	actor.OnCall(behavior, depositCall, func(c *actor.Context, a *account, d deposit) (int, error) {
		a.Saved = append(a.Saved, d.ID)
		credit := actor.Send(c.Ref(accounts, d.To).OrStart(), creditCast.With(d.ID))
		alarm := actor.SetAlarm(fmt.Sprint("a", d.ID), c.Now().Add(b.upTo(time.Second)), ringCast.With(d.ID))
		return d.ID, c.CheckpointWith(a, credit, alarm)
	})
	actor.OnCast(behavior, creditCast, func(c *actor.Context, a *account, id int) error {
		if _, seen := b.offered.LoadOrStore(id, true); seen {
			b.note("%s", redelivered)
		}
		c.Accept()
		a.Credited = append(a.Credited, id)
		if fails() {
			return errFlaky
		}
		return c.Checkpoint(a)
	})
	actor.OnCast(behavior, ringCast, func(c *actor.Context, a *account, id int) error {
		a.Rung = append(a.Rung, id)
		return c.CheckpointWith(a, actor.CancelAlarm(fmt.Sprint("a", id)))
	})
	actor.OnCall(behavior, readCall, func(_ *actor.Context, a *account, _ struct{}) (account, error) {
		return account{slices.Clone(a.Saved), slices.Clone(a.Credited), slices.Clone(a.Rung)}, nil
	})
	return []actor.Behavior{behavior}
}

func accountRef(n *Node, key string) actor.Ref { return n.Ref(accounts, sup.ChildID(key)).OrStart() }

func (b *bank) deposit(ctx context.Context, p *process) error {
	keyed := b.chance(0.5)
	d := b.newDeposit(pick(b.randomCluster, "a", "b", "c"), keyed)
	send := func(ctx context.Context, p *process) error { return b.send(ctx, p.node.Load(), d) }
	err := send(ctx, p)
	unanswered, ok := errors.AsType[*actor.NoAnswerError](err)
	refused := ok && !unanswered.Begun && !keyed || b.hasEntities() && errors.As(err, new(*actor.HandlerError))
	b.mu.Lock()
	if p.alive.Err() == nil {
		b.deposits[d.ID].Acked, b.deposits[d.ID].Refused = err == nil, refused
	}
	b.mu.Unlock()
	if err == nil {
		b.expectStored(ctx, p.node.Load(), d)
	}
	if keyed && b.stays(p) && err == nil {
		err = send(ctx, p) // gets the stored reply
	}
	if err != nil {
		if keyed && !b.faultless.Load() && b.attempt("retry", send) {
			b.note("%s", keyedCallRetried)
		}
		return err
	}
	for poll.Sleep(ctx, 700*time.Millisecond) { // long enough for the accounts to passivate
		if effects, err := countEffects(ctx, p.node.Load(), d); err != nil || effects == once {
			return err
		}
	}
	return fmt.Errorf("%+v lacks its credit or its alarm", d)
}

// expectStored reads the checkpoint as soon as a deposit is acknowledged. The audit would notice an early reply only
// if a fault came between that reply and its commit, which hundreds of schedules do not arrange.
func (b *bank) expectStored(ctx context.Context, n *Node, d deposit) {
	state, _, err := n.Checkpoint(ctx, accountRef(n, d.From))
	if err != nil {
		return
	}
	var stored account
	if err := json.Unmarshal(state, &stored); err != nil || !slices.Contains(stored.Saved, d.ID) {
		b.fail("%+v is acknowledged, but the stored state is %q", d, state)
	}
}

// depositImpatiently makes deposits with a key and a short deadline, which keep the accounts running. The deadline
// can pass while a call waits for a dial or for its reply, and only in the first case may a retry send it again.
// Their failures are expected, so only the audit judges them.
func (b *bank) depositImpatiently(ctx context.Context, p *process) error {
	var clients sync.WaitGroup
	for _, from := range []string{"a", "b", "c"} {
		clients.Go(func() {
			for n := 0; n < 4 && poll.Sleep(ctx, b.upTo(250*time.Millisecond)); n++ {
				b.attemptOnce(ctx, p, b.newDeposit(from, true))
			}
		})
	}
	clients.Wait()
	return nil
}

func (b *bank) attemptOnce(ctx context.Context, p *process, d deposit) {
	ctx, cancel := context.WithTimeout(ctx, b.upTo(b.ttl/2))
	defer cancel()
	err := b.send(ctx, p.node.Load(), d)
	if wasUnsent(err) {
		b.note("%s", keyedCallUnsent)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.deposits[d.ID].Acked = err == nil && p.alive.Err() == nil
}

func (b *bank) newDeposit(from string, keyed bool) deposit {
	b.mu.Lock()
	defer b.mu.Unlock()
	d := deposit{ID: len(b.deposits), From: from, To: pick(b.randomCluster, "b", "c", "d"), Keyed: keyed}
	b.deposits = append(b.deposits, d)
	return d
}

func (b *bank) send(ctx context.Context, n *Node, d deposit) error {
	if d.Keyed {
		ctx = WithIdempotencyKey(ctx, fmt.Sprint("deposit", d.ID))
	}
	reply, err := depositCall.Call(ctx, accountRef(n, d.From), deposit{ID: d.ID, From: d.From, To: d.To})
	if err == nil && reply != d.ID {
		b.fail("deposit %d got the reply %d", d.ID, reply)
	}
	return err
}

// wasUnsent reports whether a call ended in the queue of its node. Only the text of the error shows that.
func wasUnsent(err error) bool { return err != nil && strings.Contains(err.Error(), "not sent") }

// retryFailed repeats each failed deposit that has a key. None may then take effect twice, and none may be left with
// the stored error of an attempt that was never sent.
func (b *bank) retryFailed(ctx context.Context, n *Node) error {
	for i, d := range b.deposits {
		if !d.Keyed || d.Acked || d.Retried {
			continue
		}
		err := b.send(ctx, n, d)
		if wasUnsent(err) || ctx.Err() != nil {
			return fmt.Errorf("the retry of %+v failed: %w", d, err)
		}
		if err == nil {
			b.note("%s", keyedCallRetried)
		}
		b.deposits[i].Acked, b.deposits[i].Retried = err == nil, true
	}
	return nil
}

// effects counts how often a deposit was saved, credited and rung.
type effects struct{ saved, credited, rung int }

var once = effects{1, 1, 1}

func countEffects(ctx context.Context, n *Node, d deposit) (effects, error) {
	read, err := readAccounts(ctx, n, d.From, d.To)
	return effectsOf(d, read), err
}

func readAccounts(ctx context.Context, n *Node, keys ...string) (read map[string]account, err error) {
	read = map[string]account{}
	for _, key := range keys {
		if read[key], err = readCall.Call(ctx, accountRef(n, key), struct{}{}); err != nil {
			return nil, err
		}
	}
	return read, nil
}

func effectsOf(d deposit, read map[string]account) effects {
	count := func(ids []int) int {
		return len(slices.DeleteFunc(slices.Clone(ids), func(id int) bool { return id != d.ID }))
	}
	return effects{count(read[d.From].Saved), count(read[d.To].Credited), count(read[d.From].Rung)}
}

// audit reads each account once. On slow disks, the others passivate while one starts, so two calls for each
// deposit could outlast the deadline.
func (b *bank) audit(ctx context.Context, n *Node) error {
	if err := b.retryFailed(ctx, n); err != nil {
		return err
	}
	read, err := readAccounts(ctx, n, "a", "b", "c", "d")
	if err != nil {
		return err
	}
	for _, d := range b.deposits {
		switch got := effectsOf(d, read); {
		case got == once && !d.Refused, got == effects{} && !d.Acked:
		default:
			return fmt.Errorf("%+v has the effects %+v", d, got)
		}
	}
	return nil
}
