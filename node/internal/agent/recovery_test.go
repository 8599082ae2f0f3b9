package agent

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
)

// crash replaces the machine as its next process would, while the guardian's timer is still pending.
func (r *rig) crash(commands ...Survivor) Lease {
	cfg := r.m.cfg
	cfg.CrashReport = "crash 1"
	m, l := Recover(cfg, r.m.Record(), Remains{Commands: commands, Deadline: r.now + ttl/2}, r.now)
	r.m = m
	return l
}

func TestRecoveryContinuesOnlyAnOrdinarySession(t *testing.T) {
	ranActor := func(r *rig) {
		sp := r.order("a", 1)
		sp.Behavior = "worker"
		r.frame(lease.ToAgent{Spawns: []lease.Spawn{sp}})
	}
	for name, c := range map[string]struct {
		before    func(*rig)
		continues bool
	}{
		"idle":                {func(*rig) {}, true},
		"reporting a crash":   {func(r *rig) { r.crash(); r.step(Tick{}) }, true},
		"actor":               {ranActor, false},
		"actor, and recovery": {func(r *rig) { ranActor(r); r.crash() }, false},
		"restarting in place": {func(r *rig) { r.step(Restart{Within: sec}) }, false},
		"leaving":             {func(r *rig) { r.run("a", 1); r.step(Leave{By: r.now + sec}) }, false},
		"lapsed":              {func(r *rig) { r.step(GuardianLapsed{}) }, false},
	} {
		r := leased(t, 1)
		c.before(r)
		want := r.now
		if c.continues {
			want += ttl / 2
		}
		if l := r.crash(); l.Deadline != want {
			t.Errorf("%s: the lease ends %d ns after the recovery, want %d", name, l.Deadline-r.now, want-r.now)
		}
	}
}

func TestIncarnationThatWasLostInACrashDoesNotStartAgain(t *testing.T) {
	r := leased(t, 1)
	r.run("a", 5)
	r.crash()
	r.step(StreamUp{Stream: 1})
	r.welcome(session(1), true)
	acts := r.spawn("a", 5)
	var reports []fsm.Report
	for _, s := range find[Send](acts) {
		reports = append(reports, s.Frame.Reports...)
	}
	if has[Spawn](acts) || len(reports) != 1 || reports[0].Detail != LostInCrash {
		t.Errorf("a repeated order causes %v, want only the report of its loss", acts)
	}
	if acts := r.spawn("a", 6); !has[Spawn](acts) {
		t.Errorf("the next incarnation causes %v, want its start", acts)
	}
}
