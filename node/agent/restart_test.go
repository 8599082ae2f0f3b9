package agent

import (
	"context"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/lease"
	"github.com/supnode/supnode/node/clock"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/virtualtime"
)

func restartSteps(acts []Action) []*fsm.RestartStep {
	return sent(acts, func(f lease.FromAgent) *fsm.RestartStep { return f.RestartStep })
}

// answer answers the newest step of a restart.
func (r *rig) answer() []Action {
	return r.frame(lease.ToAgent{RestartStep: &lease.RestartReply{Session: r.m.session, Seq: r.m.restartSeq}})
}

func (r *rig) spawnActor(id string, e uint64) []Action {
	sp := r.order(id, e)
	sp.Behavior = "worker"
	return r.frame(lease.ToAgent{Spawns: []lease.Spawn{sp}})
}

func (r *rig) announce(within int64) {
	r.step(Restart{Within: within})
	r.answer()
}

func TestU3ActorsStoppedInPlaceAreReportedInStartOrder(t *testing.T) {
	r := leased(t, 1)
	r.spawnActor("first", 10)
	r.spawnActor("second", 11)
	r.announce(30 * sec)
	if has[Spawn](r.spawnActor("late", 12)) || !has[Spawn](r.spawn("command", 12)) {
		t.Error("a restart must refuse actors and only them")
	}
	for i, id := range []string{"second", "first"} {
		r.wantSentReports()
		r.frame(lease.ToAgent{Stops: []lease.Stop{{Session: r.m.session, Key: key(id), Inc: inc(uint64(11 - i)), Timeout: sec, InPlace: true}}})
		r.end(id, uint64(11-i), sup.ExitShutdown)
	}
	r.wantReport("first", 10, fsm.ReportMoved)
	if got := sentReports(r.got); len(got) != 2 || !strings.HasPrefix(got[0], "first") {
		t.Errorf("reports %q", got)
	}
	if steps := restartSteps(r.got); len(steps) != 1 || steps[0].Extend == 0 {
		t.Errorf("steps %+v, want the extension", steps)
	}
}

func TestU3HangingActorFailsTheRestart(t *testing.T) {
	r := leased(t, 1)
	r.spawnActor("stuck", 10)
	r.announce(2 * sec)
	r.pass(2 * sec)
	failed, steps := find[RestartProgress](r.got), restartSteps(r.got)
	if !has[Stop](r.got) || len(failed) != 1 || !strings.Contains(failed[0].Failure, "s/stuck") ||
		len(steps) != 1 || steps[0].Resume.Failure != failed[0].Failure || !r.m.hasLease() {
		t.Errorf("did %+v", r.got)
	}
}

// exported returns a machine that is ready for Export, with a command in each phase and an unacknowledged exit.
func exported(t *testing.T) *rig {
	r := leased(t, 1)
	r.spawn("starting", 10)
	r.run("running", 11)
	r.run("stopping", 12)
	r.stop("stopping", 12, 5*sec)
	r.run("exited", 13)
	r.end("exited", 13, sup.ExitError)
	r.announce(30 * sec)
	if r.answer(); !slices.Contains(find[RestartProgress](r.got), RestartProgress{Ready: true}) {
		t.Fatalf("not ready: %+v", r.got)
	}
	return r
}

// Later releases must read testdata/handover_v4.cbor, the result of exported. Never regenerate it.
func TestU5NextProcessContinuesTheSession(t *testing.T) {
	r := exported(t)
	current, err := r.m.Export()
	if err != nil {
		t.Fatal(err)
	}
	released, err := os.ReadFile("testdata/handover_v4.cbor")
	if err != nil {
		t.Fatal(err)
	}
	for _, state := range [][]byte{current, released} {
		m, err := Import(config(), state)
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(m.children, r.m.children) || !reflect.DeepEqual(m.marks, r.m.marks) || m.digest != r.m.digest || m.phases != r.m.phases {
			t.Errorf("imported %+v, want %+v", m, r.m)
		}
		next := &rig{t: t, m: m, now: r.now + 3*ttl}
		next.step(StreamUp{Stream: 1})
		next.welcome(session(1), true)
		next.wantSentReports("exited 13 ended error")
		if len(registers(next.got))+len(restartSteps(next.got)) > 0 || !m.Status().Resuming {
			t.Errorf("before an ordinary grant: %+v", next.got)
		}
		leases, steps := find[Lease](next.grant()), restartSteps(next.got)
		if len(leases) != 1 || leases[0].Deadline != next.now+ttl || len(steps) != 1 || steps[0].Resume == nil {
			t.Fatalf("the extension must be retracted before Resume: %+v", next.got)
		}
		if steps[0].Seq <= r.m.restartSeq {
			t.Errorf("Resume has number %d, so Apply would take it for a repetition", steps[0].Seq)
		}
	}
}

func TestU5ImportRejectsDamagedState(t *testing.T) {
	state, _ := exported(t).m.Export()
	for _, bad := range [][]byte{nil, {0xa0}, state[:len(state)-1]} {
		if _, err := Import(config(), bad); err == nil {
			t.Errorf("accepted %x", bad)
		}
	}
}

func TestU5DriverRestsAfterExportAndFencesAfterLongGap(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := clock.NewTimed()
		b := newBench(c)
		b.run()
		b.leader.last().spawn("a", 10)
		synctest.Wait()
		if err := b.Restart(context.Background(), Restart{Within: sec}, func() error { return nil }); err != nil {
			t.Fatal(err)
		}
		b.Pause()
		b.leader.last().spawn("b", 11)
		synctest.Wait()
		state, err := b.Export()
		if time.Sleep(time.Duration(2 * ttl)); err != nil || b.runner.did("spawn b 11") || !b.Status().Live {
			t.Fatalf("while paused: %v, runner %q, status %+v", err, b.runner.log, b.Status())
		}
		b.Unpause()
		b.CancelRestart("execve failed")
		time.Sleep(time.Minute)
		if s := b.Status(); !b.runner.did("spawn b 11") || s.Lapses != 0 || s.Deadline > c.Now()+ttl {
			t.Errorf("after the cancellation: runner %q, status %+v", b.runner.log, s)
		}
		b.end(t)

		next := newBench(c)
		next.runner.held = map[sup.Key]sup.Incarnation{key("a"): inc(10)}
		if err := next.Import(state); err != nil {
			t.Fatal(err)
		}
		learned := make(chan Remember, 8)
		next.o.Remember = func(a Remember) error { learned <- a; return nil }
		next.run()
		if len(learned) == 0 || (<-learned).Lease != (fsm.Lease{TTL: ttl, H: h}) {
			t.Error("the node does not learn the imported lease")
		}
		if s := next.Status(); s.Lapses != 1 || s.Children != 0 || len(next.exits) > 0 {
			t.Errorf("after the extension has expired: %+v", s)
		}
		next.end(t)
	})
}

func TestU4AgentKeepsItsExtensionWhileTheOnlyServerRestarts(t *testing.T) {
	r := leased(t, 1)
	r.frame(lease.ToAgent{Extend: new(session(1))})
	r.answer()
	if got := find[RestartProgress](r.step(Restart{Within: sec})); len(got) != 1 || got[0].Failure == "" || r.m.leaseLeft() <= ttl {
		t.Errorf("a restart of the agent did %+v", r.got)
	}
	if steps := restartSteps(r.frame(lease.ToAgent{Retract: true})); len(steps) != 1 || steps[0].Resume == nil || r.m.leaseLeft() > ttl {
		t.Errorf("the server's cancellation did %+v", r.got)
	}
}

func TestU4ExtensionCountsFromFirstRequestOfItsSession(t *testing.T) {
	r := leased(t, 2)
	r.announce(30 * sec)
	asked := r.now
	r.pass(2 * h)
	if has[Lease](r.frame(lease.ToAgent{RestartStep: &lease.RestartReply{Session: session(1), Seq: r.m.restartSeq}})) {
		t.Error("the answer to a previous session extended the lease")
	}
	if got := find[Lease](r.answer()); len(got) != 1 || got[0].Deadline != asked+defaultExtension {
		t.Errorf("leases %+v, want one until %d", got, asked+defaultExtension)
	}
}

func TestU5ExportLeavesTimeForNextProcess(t *testing.T) {
	r := exported(t)
	r.pass(defaultExtension*2/3 + 1)
	if _, err := r.m.Export(); err == nil || !r.m.hasLease() {
		t.Errorf("Export returned %v with %d ns of the lease left", err, r.m.leaseLeft())
	}
}

func TestU5LateGrantDoesNotEndExtension(t *testing.T) {
	r := exported(t)
	r.pass(ttl)
	r.step(CancelRestart{Why: "no binary"})
	r.step(StreamUp{Stream: 2})
	r.welcome(session(1), true)
	r.now += ttl/2 + 1
	if has[Lease](r.grant()) || len(restartSteps(r.got)) > 0 {
		t.Errorf("a grant with less than half of the TTL left led to %+v", r.got)
	}
}

func TestU5GateExitsIfImportedCommandOutlivesLease(t *testing.T) {
	state, _ := exported(t).m.Export()
	c := clock.NewFake(100 * sec)
	d := NewDriver(Options{Agent: config(), Clock: c})
	if err := d.Import(state); err != nil {
		t.Fatal(err)
	}
	d.gate.setLease(Lease{Session: session(1), Deadline: d.machine.deadline, Fence: ttl / 6})
	c.Set(d.machine.deadline)
	d.gate.enforce()
	c.Set(d.machine.deadline + ttl/6)
	if _, why := d.gate.enforce(); why != stoppedLate {
		t.Errorf("the gate returned %q at the end of the fence budget", why)
	}
}

func TestU3RunIsCancelledInTimeForTheOrderedStops(t *testing.T) {
	r := leased(t, 1)
	r.spawnActor("pinned", 10)
	r.announce(2 * sec)
	run := r.order("run", 11) // it was placed before the announcement
	run.Behavior, run.Attempt = "worker", &lease.Attempt{Run: 1}
	if !has[Spawn](r.frame(lease.ToAgent{Spawns: []lease.Spawn{run}})) || has[Stop](r.pass(sec/4)) {
		t.Fatal("the run got no time to finish")
	}
	if stops := find[Stop](r.pass(sec / 2)); len(stops) != 1 || stops[0].Key != key("run") || stops[0].Timeout >= sec/2 {
		t.Fatalf("stops %+v, want only the run", stops)
	}
	r.end("run", 11, sup.ExitShutdown)
	r.wantReport("run", 11, fsm.ReportEnded)
	if has[Stop](r.pass(sec / 2)) {
		t.Error("the leader got no time to order the other stops")
	}
}
