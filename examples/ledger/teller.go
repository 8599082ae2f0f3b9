package main

import (
	"context"
	"errors"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/supervisor"
)

// open returns the supervisor of the accounts, starting the ledger if necessary. cluster is a node
// or a client.
func open(ctx context.Context, cluster supervisor.Cluster) (*supervisor.Handle, error) {
	_, err := supervisor.Ensure(ctx, cluster, supervisor.Options{Name: "audit", Children: []supervisor.ChildSpec{
		{ID: "alice", Behavior: "auditor", Args: supervisor.Args(actor.RefTo("accounts", "alice"))},
	}})
	if err != nil {
		return nil, err
	}
	return supervisor.Ensure(ctx, cluster, supervisor.Options{
		Name: "accounts", Strategy: supervisor.SimpleOneForOne, Selector: supervisor.RoundRobin,
		Intensity:     &supervisor.Intensity{MaxRestarts: 10, Exceeded: supervisor.ExceededWait},
		ChildTemplate: &supervisor.ChildSpec{Behavior: "account"},
	})
}

// teller posts entries one at a time. Its name must not be reused.
type teller struct {
	accounts *supervisor.Handle
	name     string
	seq      int
}

// post changes a balance exactly once. If a node fails during the call, the outcome is unknown, so
// post repeats the entry until the account answers.
func (t *teller) post(ctx context.Context, id supervisor.ChildID, amount int) (balance int, err error) {
	account, err := t.accounts.GetOrStart(ctx, id)
	if err != nil {
		return 0, err
	}
	for t.seq++; ; time.Sleep(20 * time.Millisecond) {
		balance, err = Post.Call(ctx, account, Entry{t.name, t.seq, amount})
		if err == nil || errors.Is(err, ErrInsufficientFunds) || ctx.Err() != nil {
			return balance, err
		}
	}
}

// transfer moves money between accounts. It survives node failures. To survive its own crash as
// well, use a durable message, as the bank example does.
func (t *teller) transfer(ctx context.Context, from, to supervisor.ChildID, amount int) error {
	_, err := t.post(ctx, from, -amount)
	if err == nil {
		_, err = t.post(ctx, to, amount)
	}
	return err
}
