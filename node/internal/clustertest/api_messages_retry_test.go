package clustertest

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/expect"
)

// The Go guide quotes the code of this file.

type Payment struct {
	ID     string // chosen by the sender, and the same in every attempt
	Amount int
}

type Account struct {
	Balance int
	Paid    []string // the IDs of the latest payments
}

var Pay = actor.DefineCall[Payment, int]("pay")

func accountBehavior(whenPaid func()) actor.Behavior {
	account := actor.New("account", func(c *actor.Context, _ struct{}) (*Account, error) {
		a := new(Account)
		c.Restored(a)
		return a, nil
	})
	actor.OnCall(account, Pay, func(c *actor.Context, a *Account, p Payment) (int, error) {
		defer whenPaid()
		if !slices.Contains(a.Paid, p.ID) {
			a.Balance += p.Amount
			a.Paid = append(a.Paid, p.ID)
			a.Paid = a.Paid[max(0, len(a.Paid)-1000):] // more than can arrive while a sender retries
		}
		return a.Balance, c.Checkpoint(a)
	})
	return account
}

func payUntilAnswered(ctx context.Context, account actor.Ref, p Payment) (int, error) {
	for {
		attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
		balance, err := Pay.Call(attempt, account, p)
		cancel()
		retry := errors.As(err, new(*actor.NoAnswerError)) && !errors.As(err, new(*actor.PanicError))
		if !retry || ctx.Err() != nil {
			return balance, err
		}
		time.Sleep(time.Second)
	}
}

// startAccount starts an account on a follower, in a cluster that has the guide's lease and waits for it as between
// real hosts. It returns the follower, and the account as the leader addresses it.
func startAccount(t *testing.T, whenPaid func()) (c *supnodetest.Cluster, owner supervisor.NodeName, account actor.Ref) {
	c = supnodetest.Start(t, 3, supnodetest.Behaviors(accountBehavior(whenPaid)), supnodetest.Config(func(cfg *node.Config) {
		cfg.LeaseTTL, cfg.FastFailover = 10*time.Second, "off"
	}))
	owner, n := c.Follower(), c.Node(c.Leader())
	onOwner := supervisor.OnNode(owner)
	onOwner.Fallback = supervisor.SelectRoundRobin
	_, err := supervisor.Ensure(t.Context(), n, supervisor.Options{
		Name: "bank", Children: []supervisor.ChildSpec{{ID: "alice", Behavior: "account", Selector: onOwner}},
	})
	expect.NoError(t, err)
	_, err = Pay.Call(t.Context(), n.Ref("bank", "alice"), Payment{ID: "opening"})
	expect.NoError(t, err)
	return c, owner, n.Ref("bank", "alice")
}

func TestUnsentCallDoesNotSpendItsKey(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		c, owner, account := startAccount(t, func() {})
		c.Kill(owner)
		time.Sleep(time.Second)
		ctx := node.WithIdempotencyKey(t.Context(), "payment-1")
		if _, err := Pay.Call(ctx, account, Payment{ID: "1", Amount: 5}); !errors.Is(err, actor.ErrTimeout) {
			t.Fatalf("the call to a dead node returned %v, want ErrTimeout", err)
		}
		c.Wait("the account has moved", func() bool {
			_, err := Pay.Call(t.Context(), account, Payment{ID: "opening"})
			return err == nil
		})
		if balance, err := Pay.Call(ctx, account, Payment{ID: "1", Amount: 5}); balance != 5 || err != nil {
			t.Errorf("the retry returned %d, %v; want 5, nil", balance, err)
		}
	})
}

func TestGuideRetriesAfterAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		var loseReply func()
		var mu sync.Mutex // guards loseReply
		c, owner, account := startAccount(t, func() {
			mu.Lock()
			defer mu.Unlock()
			if loseReply != nil {
				loseReply()
				loseReply = nil
			}
		})
		mu.Lock()
		loseReply = func() { c.CutOff(owner) }
		mu.Unlock()
		began := time.Now()
		balance, err := payUntilAnswered(bounded(t, time.Minute), account, Payment{ID: "1", Amount: 5})
		if balance != 5 || err != nil {
			t.Errorf("the payment returned %d, %v; want 5, nil", balance, err)
		}
		if took := time.Since(began); took < actor.DefaultCallTimeout {
			t.Errorf("the payment took %s, so its first reply was not lost", took)
		}
	})
}

type Line struct{ Socket, Text string }

var Push = actor.DefineCast[Line]("push")

// socketTable stands for the open connections of one process.
type socketTable chan Line

func (s socketTable) Send(socket, text string) { s <- Line{socket, text} }

func gatewayBehavior(sockets socketTable) actor.Behavior {
	gateway := actor.New("gateway", func(*actor.Context, struct{}) (*struct{}, error) { return new(struct{}), nil })
	actor.OnCast(gateway, Push, func(_ *actor.Context, _ *struct{}, l Line) error {
		sockets.Send(l.Socket, l.Text) // the connections of this process
		return nil
	})
	return gateway
}

func TestGuideReachesTheProcessThatHoldsASocket(t *testing.T) {
	t.Parallel()
	supnodetest.VirtualTime(t, func(t *testing.T) {
		tables := map[supervisor.NodeName]socketTable{"n1": make(socketTable, 1), "n2": make(socketTable, 1), "n3": make(socketTable, 1)}
		log := &lines{}
		c := supnodetest.Start(t, 3, supnodetest.Config(func(cfg *node.Config) {
			cfg.Behaviors, cfg.Logger = actor.NewRegistry(), hclog.New(&hclog.LoggerOptions{Output: log})
			cfg.Behaviors.Register(gatewayBehavior(tables[cfg.Name]))
		}))
		ctx, n := t.Context(), c.Node("n2")
		_, err := supervisor.Ensure(ctx, n, supervisor.Options{
			Name:     "chat",
			Children: []supervisor.ChildSpec{{ID: "gateway", Behavior: "gateway", PerNode: true}},
		})
		expect.NoError(t, err)
		replyTo := n.Ref("chat", supervisor.ChildID("gateway").MemberOn(n.Name()))

		k := replyTo.Key()
		fromAnotherNode := c.Node("n1").Ref(supervisor.Name(k.Supervisor), supervisor.ChildID(k.Child))
		want := Line{Socket: "7", Text: "hello"}
		c.Wait("the cast is accepted", func() bool { return Push.Cast(ctx, fromAnotherNode, want) == nil })
		if got := <-tables["n2"]; got != want {
			t.Errorf("the process n2 got %+v, want %+v", got, want)
		}

		expect.NoError(t, n.Leave(ctx))
		if log.say("stopped in place") {
			t.Error("Leave warned that a member of a per-node set was not moved")
		}
	})
}
