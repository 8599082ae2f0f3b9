package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

// An operation is one task of the operator in TestWholeSystem.
type operation func(*whole)

var operations = []operation{
	func(w *whole) { w.attempt("apply", w.applyNext) },
	func(w *whole) { w.attempt("rollback", w.applyAndRollBack) },
	func(w *whole) { w.attempt("broken apply", w.applyBroken) },
	func(w *whole) { w.attempt("transfer", transferWithRetries) },
	(*whole).restartChildren, (*whole).drain, (*whole).rebalance, (*whole).compactLogs, (*whole).addServer, (*whole).removeServer,
}

// downtimes are the operations that stop a node. Together with a fault, they could lose the majority.
var downtimes = []operation{(*whole).restartNode, (*whole).replaceServer, (*whole).removeStoppedServer}

func (w *whole) command(what string, request func(context.Context, *Node) error) bool {
	w.note("OPERATION %s", what)
	return w.attempt(what, func(ctx context.Context, p *process) error { return request(ctx, p.node.Load()) })
}

func (w *whole) applyNext(ctx context.Context, p *process) error {
	return failureOnly(p.node.Load().ApplyManifest(ctx, treeSpec(int(w.version.Add(1)))))
}

func (w *whole) applyAndRollBack(ctx context.Context, p *process) error {
	if err := w.applyNext(ctx, p); err != nil {
		return err
	}
	history, err := p.node.Load().History(ctx, "app")
	if err != nil {
		return err
	}
	if _, err := p.node.Load().Rollback(ctx, "app", pick(w.randomCluster, history...).Revision); err != nil {
		return err
	}
	w.note("%s", rolledBack)
	return nil
}

func (w *whole) applyBroken(ctx context.Context, p *process) error {
	_, err := p.node.Load().ApplyManifest(ctx, treeSpec(brokenVersion))
	if !hasCode(err, sup.CodeInitFailed) {
		return fmt.Errorf("got %v, want init_failed", err)
	}
	w.note("%s", applyReverted)
	return nil
}

// transferWithRetries repeats a transfer that the leader refuses, as it does while no follower is up to date.
func transferWithRetries(ctx context.Context, p *process) error {
	for {
		_, err := p.node.Load().TransferLeadership(ctx, "")
		if !hasCode(err, sup.CodeNodeUnreachable) || !poll.Sleep(ctx, defaultHeartbeat) {
			return err
		}
	}
}

func (w *whole) restartChildren() {
	id := pick[sup.ChildID](w.randomCluster, "", "accounts", "group")
	w.command("restart app/"+string(id), func(ctx context.Context, n *Node) error {
		if id == "" {
			return failureOnly(n.RollingRestart(ctx, "app", sup.RestartOptions{}))
		}
		return n.RestartChild(ctx, sup.Key{Supervisor: "app", Child: id})
	})
}

func (w *whole) drain() {
	w.attempt("drain", func(ctx context.Context, p *process) error {
		return w.drainNode(ctx, p, pick(w.randomCluster, w.hosts...))
	})
}

func (w *whole) drainNode(ctx context.Context, p *process, h *host) error {
	w.note("OPERATION drain %s", h.name)
	_, err := p.node.Load().Drain(ctx, h.name)
	if err == nil {
		w.note("%s", drainFinished)
	}
	return errors.Join(err, p.node.Load().Undrain(ctx, h.name))
}

func (w *whole) rebalance() {
	w.command("rebalance", func(ctx context.Context, n *Node) error {
		return failureOnly(n.do(ctx, fsm.Command{Rebalance: &fsm.Rebalance{}}, ""))
	})
}

// compactLogs makes a server that is behind need a snapshot.
func (w *whole) compactLogs() {
	w.note("OPERATION compact")
	for n := range w.leaseHolders() {
		if s := n.server(); s != nil {
			cfg := s.replica.Raft.ReloadableConfig()
			cfg.TrailingLogs = 2
			if err := s.replica.Raft.ReloadConfig(cfg); err != nil {
				w.fail("shorten the log of %s: %v", n.Name(), err)
			}
			w.tasks.Go(func() { s.replica.Raft.Snapshot() })
		}
	}
	time.Sleep(100 * time.Millisecond)
}

func (w *whole) addServer() {
	agents := w.except(w.serverHosts()...)
	if len(agents) == 0 {
		return
	}
	h, leader := pick(w.randomCluster, agents...), w.leader()
	added := w.command("add "+string(h.name), func(ctx context.Context, n *Node) error { return failureOnly(n.AddServer(ctx, h.name)) })
	if added && leader != nil && !slices.Contains([]*host{leader, nil}, w.leader()) {
		w.note("%s", electionDuringJoin)
	}
}

// withSpareServer calls remove with a server if at least three others remain.
func (w *whole) withSpareServer(remove func(*host)) {
	if !w.membership.CompareAndSwap(false, true) {
		return
	}
	defer w.membership.Store(false)
	if len(w.voterHosts()) <= 3 {
		w.addServer()
	}
	if voters := w.voterHosts(); len(voters) > 3 {
		remove(pick(w.randomCluster, voters...))
	}
}

// voterHosts returns the voters according to the leader, or nil.
func (w *whole) voterHosts() []*host {
	for n := range w.leaseHolders() {
		if s := n.server(); s != nil && s.IsLeader() {
			return slices.DeleteFunc(w.except(), func(h *host) bool { return !slices.Contains(s.replica.Voters(), h.name) })
		}
	}
	return nil
}

func (w *whole) remove(h *host) {
	w.command("remove "+string(h.name), func(ctx context.Context, n *Node) error { return n.RemoveServer(ctx, h.name) })
}

func (w *whole) removeServer() { w.withSpareServer(w.remove) }

func (w *whole) removeStoppedServer() {
	w.withSpareServer(func(h *host) {
		w.whileStopped(h, func() {
			w.remove(h)
			w.note("%s", removedWhileDown)
		})
	})
}

func (w *whole) restartNode() { w.whileStopped(pick(w.randomCluster, w.hosts...), w.compactLogs) }

// replaceServer wipes a server that is in the config files. Any other one would start as an agent.
func (w *whole) replaceServer() {
	h := pick(w.randomCluster, w.hosts[:w.servers]...)
	if !slices.Contains(w.voterHosts(), h) {
		return
	}
	w.whileStopped(h, func() { h.wiped.Store(true) })
	w.replace(h)
}

func (w *whole) replace(h *host) {
	if w.command("replace "+string(h.name), func(ctx context.Context, n *Node) error { return failureOnly(n.ReplaceServer(ctx, h.name)) }) {
		w.note("%s", serverReplaced)
	}
}

// whileStopped stops a node gracefully, calls f, and lets the node start again.
func (w *whole) whileStopped(h *host, f func()) {
	p := h.process.Load()
	if w.failed() {
		return // the node may not be running
	}
	w.note("OPERATION stop %s", h.name)
	w.leaving.Store(p, true)
	h.stopped.Store(true)
	defer h.stopped.Store(false)
	if err := p.node.Load().Leave(p.alive); err != nil {
		w.fail("%s cannot leave: %v", h.name, err)
	}
	f()
}
