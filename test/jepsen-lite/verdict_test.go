package main

import (
	"context"
	"testing"
	"time"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/check"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/rounds"
)

func TestExcusedChecksFailTheTests(t *testing.T) {
	t.Parallel()
	onBusyMachine := func(r history.Round) rounds.Result {
		r.Inject, r.Heal, r.Converged, r.Waited = 1, 2, 3, 0.95
		settled := check.Settled(&history.History{Timing: history.Timing{TTL: time.Second}, Rounds: []history.Round{r}})
		settled.Checked++
		return rounds.Result{Report: check.Report{settled}}
	}
	late, disrupted := onBusyMachine(history.Round{Takeover: true}), onBusyMachine(history.Round{Down: []string{"n2"}})
	if !late.OK() || !disrupted.OK() {
		t.Fatalf("the command no longer excuses these:\n%s%s", late, disrupted)
	}
	expect.NoError(t, verdict(onBusyMachine(history.Round{}), true))
	expect.NoError(t, verdict(late, false))
	expect.Error(t, verdict(late, true), "the machine was busy", "did not run without")
	expect.Error(t, verdict(disrupted, false), "load does not excuse", "n2 is not ready")
	expect.Error(t, verdict(rounds.Result{Repeats: 1}, true), "the machine was busy", "no running child")
}

func TestNodeThatExitsEndsTheRun(t *testing.T) {
	t.Parallel()
	needsProcesses(t)
	expect.Failure(t, func(t testing.TB) {
		ctx, o := setting(t, "off", false)
		o.Binary = o.Child // it does not understand the arguments of a node
		rounds.Block(ctx, o, "", nil)
		t.Error(context.Cause(ctx))
	}, "exited by itself (exit status", "Its log ends with", await.ErrAborted.Error())
}
