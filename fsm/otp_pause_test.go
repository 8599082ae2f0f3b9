package fsm

import (
	"testing"
	"time"
)

func TestPauseAgesRestartWindowsButNotDelays(t *testing.T) {
	for limit, exceeded := range map[string]string{"max=1/5s": "removed", "max=1/5s exceeded=wait": "backoff"} {
		p := newPlayer(t, 10)
		pause := func(d time.Duration) {
			e := p.entry(Command{Tick: &Tick{}})
			e.Paused = int64(d)
			p.commit(e)
		}
		p.run("nodes n1 | start app a " + limit + " | finish | ended app/a error | finish")
		pause(3 * time.Second)
		pause(3 * time.Second)
		p.run("ended app/a error | finish")
		p.want("after 6 s", p.status("a"), "running")
		pause(4 * time.Second)
		p.run("ended app/a error | finish")
		pause(time.Hour)
		p.want("after 4 s", p.status("a"), exceeded)
	}
}
