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
	"github.com/supnode/supnode/internal/host/clock"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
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
	switch {
	case !has[Stop](r.got):
		t.Errorf("the restart did %+v, want a Stop of the hanging actor", r.got)
	case len(failed) != 1 || !strings.Contains(failed[0].Failure, "s/stuck"):
		t.Errorf("the restart reported %+v, want one failure that names s/stuck", failed)
	case len(steps) != 1 || steps[0].Resume.Failure != failed[0].Failure:
		t.Errorf("the restart sent the steps %+v, want one Resume with the failure %q", steps, failed[0].Failure)
	case !r.m.hasLease():
		t.Error("the node has no lease after the failed restart, want it kept")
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
		switch {
		case !reflect.DeepEqual(m.children, r.m.children):
			t.Errorf("Import restored the children %+v, want %+v", m.children, r.m.children)
		case !reflect.DeepEqual(m.marks, r.m.marks):
			t.Errorf("Import restored the marks %+v, want %+v", m.marks, r.m.marks)
		case m.digest != r.m.digest:
			t.Errorf("Import restored the digest %v, want %v", m.digest, r.m.digest)
		case m.phases != r.m.phases:
			t.Errorf("Import restored the phases %v, want %v", m.phases, r.m.phases)
		}
		next := &rig{t: t, m: m, now: r.now + 3*ttl}
		next.step(StreamUp{Stream: 1})
		next.welcome(session(1), true)
		next.wantSentReports("exited 13 ended error")
		if len(registers(next.got))+len(restartSteps(next.got)) > 0 || !m.Status().Resuming {
			t.Errorf("before an ordinary grant: %+v", next.got)
		}
		leases, steps := find[Lease](next.grant()), restartSteps(next.got)
		if len(leases) != 1 || leases[0].Deadline != next.now+ttl {
			t.Fatalf("the grant led to the leases %+v, want one that retracts the extension to %d",
				leases, next.now+ttl)
		}
		if len(steps) != 1 || steps[0].Resume == nil {
			t.Fatalf("the grant led to the restart steps %+v, want one Resume", steps)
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
	synctest.Test(t, func(t *testing.T) {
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
		time.Sleep(time.Duration(2 * ttl))
		if err != nil {
			t.Fatalf("Export() while paused failed: %v", err)
		}
		if b.runner.did("spawn b 11") {
			t.Fatalf(`the runner did %q while paused, want no "spawn b 11"`, b.runner.log)
		}
		if !b.Status().Live {
			t.Fatalf("Status() = %+v while paused, want live", b.Status())
		}
		b.Unpause()
		b.CancelRestart("execve failed")
		time.Sleep(time.Minute)
		switch s := b.Status(); {
		case !b.runner.did("spawn b 11"):
			t.Errorf(`the runner did %q after the cancellation, want "spawn b 11"`, b.runner.log)
		case s.Lapses != 0 || s.Deadline > c.Now()+ttl:
			t.Errorf("Status() = %+v after the cancellation, want no lapse and a deadline by %d", s, c.Now()+ttl)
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
		switch s := next.Status(); {
		case s.Lapses != 1 || s.Children != 0:
			t.Errorf("Status() = %+v after the extension expired, want one lapse and no children", s)
		case len(next.exits) > 0:
			t.Errorf("%d exits are pending after the extension expired, want 0", len(next.exits))
		}
		next.end(t)
	})
}

func TestU4AgentKeepsItsExtensionWhileTheOnlyServerRestarts(t *testing.T) {
	r := leased(t, 1)
	r.frame(lease.ToAgent{Extend: new(session(1))})
	r.answer()
	switch got := find[RestartProgress](r.step(Restart{Within: sec})); {
	case len(got) != 1 || got[0].Failure == "":
		t.Errorf("a restart of the agent reported %+v, want one failure", got)
	case r.m.leaseLeft() <= ttl:
		t.Errorf("the lease has %d ns left after the failed restart, want the extension beyond %d",
			r.m.leaseLeft(), ttl)
	}
	switch steps := restartSteps(r.frame(lease.ToAgent{Retract: true})); {
	case len(steps) != 1 || steps[0].Resume == nil:
		t.Errorf("the server's cancellation led to the steps %+v, want one Resume", steps)
	case r.m.leaseLeft() > ttl:
		t.Errorf("the lease has %d ns left after the cancellation, want at most %d", r.m.leaseLeft(), ttl)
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
	switch stops := find[Stop](r.pass(sec / 2)); {
	case len(stops) != 1 || stops[0].Key != key("run"):
		t.Fatalf("the stops are %+v, want only the run", stops)
	case stops[0].Timeout >= sec/2:
		t.Fatalf("the run is stopped with a timeout of %d ns, want less than %d", stops[0].Timeout, sec/2)
	}
	r.end("run", 11, sup.ExitShutdown)
	r.wantReport("run", 11, fsm.ReportEnded)
	if has[Stop](r.pass(sec / 2)) {
		t.Error("the leader got no time to order the other stops")
	}
}
