package fsm

import (
	"fmt"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestUndecodableArgumentsAreAnOutageButNoCrashLoop(t *testing.T) {
	p := newPlayer(t, 10)
	p.run("nodes n1 | start app a b max=0/5s | finish | restart app/a | ended app/a shutdown")
	for range 2 * loopCrashes {
		p.run("advance 2s | leader")
		p.apply(Command{Report: undecodableReport(p.s.Child(key("app", "a")))})
	}
	p.want("outages", p.s.Shortfalls(p.s.Wall(), NoneReady), "[{app/a last exit of a: cannot decode X; see `supnode ps app`}]")
	p.want("crash loops", p.s.CrashLoops(p.s.Wall()), "[]")
}

func TestKeyWithUndecodableArgumentsKeepsItsState(t *testing.T) {
	p := newAccounts(t, 10, "max=0/5s template=:temporary")
	p.run("keep app/alice 7")
	for id, want := range map[sup.ChildID]string{"alice": "backoff", "bob": "removed"} {
		k := sup.Key{Supervisor: "app", Child: id}
		p.run(fmt.Sprintf("restart %s | ended %[1]s shutdown", k))
		for range 2 { // each node is tried
			p.run("leader")
			p.apply(Command{Report: undecodableReport(p.s.Child(k))})
		}
		p.want(string(id), p.status(id), want)
	}
	p.wantCheckpoints("app/alice=7")
}
