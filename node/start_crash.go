package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"syscall"
	"time"

	"github.com/supnode/supnode/internal/host/crash"
	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/consensus/replica"
	"github.com/supnode/supnode/node/internal/guardian"
	sup "github.com/supnode/supnode/supervisor"
)

// A node that has a keeper writes records ahead, from which its next process recovers after a crash.

const (
	// The names of two records, and of their only parts.
	agentPart, crashesPart = "agent", "crashes"
	// tracesDir is the directory in the data directory that has the traces of the last crashes.
	tracesDir = "crashes"
)

// noteCrash saves the trace of the previous process, if that has crashed. It also decides whether the server
// may start: an entry that has crashed it twice would go on until the keeper gives up and the commands die.
func (n *Node) noteCrash(h *inplace.Handover) {
	if n.keeper == nil {
		return
	}
	trace := crash.ReadTrace(filepath.Join(n.cfg.DataDir, crashFile))
	cause := n.previousCrash() // it empties the file for this process, whose server may crash at once
	c := &n.crashes
	if h.Crash() != nil {
		_ = h.Get(crashesPart, c) // the first crash has no such record
		c.Reason = h.Crash().String()
	} else if cause == nil { // otherwise the last keeper has given up
		return
	}
	if cause != nil {
		c.Reason = cause.Why
	}
	c.Count++
	c.At = time.Now()
	var err error
	if c.Trace, err = crash.SaveTrace(filepath.Join(n.cfg.DataDir, tracesDir), c.At, c.Reason, trace); err != nil {
		n.log.Warn("cannot save the trace of the crash", "error", err)
	}
	if entry := replica.PanickedEntry(trace); entry != 0 {
		c.Entry, c.Poisoned = entry, entry == c.Entry
	}
	if c.Poisoned {
		n.log.Error("a log entry crashes this server; running without it, so that the commands survive", "index", c.Entry)
	}
	n.recordCrashes()
}

func (n *Node) recordCrashes() {
	n.keeper.Record(crashesPart, func(h *inplace.Handover) { h.Put(crashesPart, n.crashes) })
}

// agentRecorder returns nil if the node has no keeper.
func (n *Node) agentRecorder() func(agent.Record) {
	if n.keeper == nil {
		return nil
	}
	return func(r agent.Record) {
		n.keeper.Record(agentPart, func(h *inplace.Handover) { h.Put(agentPart, r) })
	}
}

// recoverAgent makes the agent continue from the record of a crashed process, and returns its lease.
func (n *Node) recoverAgent(h *inplace.Handover, remains agent.Remains) (agent.Lease, error) {
	var record agent.Record
	if h.HasRecord(agentPart) {
		if err := h.Get(agentPart, &record); err != nil {
			return agent.Lease{}, err
		}
	}
	if record.Session.IsZero() && len(remains.Commands) > 0 {
		return agent.Lease{}, errors.New("their session was not recorded")
	}
	n.log.Warn("continuing after a crash", "reason", n.crashes.Reason, "trace", n.crashes.Trace, "commands", len(remains.Commands))
	return n.agent.Recover(record, remains), nil
}

// reclaim takes over the guardian and the commands of a crashed process. If that fails, it kills them while
// the port is still open (P0), and the node must exit.
func (n *Node) reclaim(c guardian.Config, h *inplace.Handover) (*guardian.Runner, error) {
	exec, err := guardian.Reclaim(c, h, n.agent.Sink, func(remains agent.Remains, oom *sup.Crash) (agent.Lease, error) {
		if oom != nil && h.Crash().Signal == syscall.SIGKILL { // otherwise the kernel has killed another process
			n.previousCrash = func() *sup.Crash { return oom }
			n.crashes.Reason = oom.Why
			n.recordCrashes()
		}
		return n.recoverAgent(h, remains)
	})
	if err == nil {
		return exec, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), lockWait)
	defer cancel()
	_, killErr := guardian.KillLeftovers(ctx, n.id.ID())
	return nil, errors.Join(fmt.Errorf("take over the commands of the crashed process: %w", err), killErr)
}

// commitRecords ends the start of the agent and its runners. From now on, the keeper restarts the node.
func (n *Node) commitRecords() {
	if n.crashes.Count > 0 {
		n.agent.ReportCrash(n.previousCrash(), n.crashes.String())
	}
	n.keeper.Commit()
}
