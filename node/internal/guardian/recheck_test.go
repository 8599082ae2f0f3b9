//go:build linux

package guardian

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

func TestFlappingCommandStaysUnready(t *testing.T) {
	v := newRecheck(&sup.Ready{TCP: "x:1", Recheck: 1e9, Timeout: 1e9, Failures: 2}, 0)
	got := ""
	for i, result := range "+-+--+--++++++++++" {
		now := int64(i+1) * int64(time.Second)
		v.next(now)
		v.result(v.seq, map[rune]string{'-': "503"}[result])
		switch why, changed := v.change(now); {
		case !changed:
			got += "."
		case why == "":
			got += "R"
		default:
			got += "U"
		}
	}
	if want := "....UR.U.......R.."; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestRecheckRunsBesideLiveness(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r := newRig(t)
	ready, alive := filepath.Join(r.dir, "ready"), filepath.Join(r.dir, "alive")
	set := func(file string, exists bool) {
		if os.Remove(file); exists && os.WriteFile(file, nil, 0o600) != nil {
			t.Fatal("cannot write", file)
		}
	}
	set(ready, true)
	set(alive, true)
	s := r.start(Program{
		Command: "/bin/sleep", Args: []string{"1000"},
		Ready:    until(sup.Ready{Command: []string{"/usr/bin/test", "-e", ready}, Recheck: 100e6, Failures: 2}),
		Liveness: &sup.Liveness{Command: []string{"/usr/bin/test", "-e", alive}, Interval: 100e6, Timeout: 5e9, Failures: 1},
	})
	r.waitStarted(s)
	for _, want := range []bool{false, true} {
		set(ready, want)
		await.True(t, "a change of readiness", func() bool {
			r.mu.Lock()
			defer r.mu.Unlock()
			e, ok := r.events[len(r.events)-1].(agent.Rechecked)
			return ok && (e.Unready == "") == want
		})
	}
	set(alive, false)
	if e := r.waitEnd(s); e.Detail != "liveness probe failed: exit status 1" {
		t.Errorf(`the command ended with %+v, want the detail "liveness probe failed: exit status 1"`, e)
	}
}
