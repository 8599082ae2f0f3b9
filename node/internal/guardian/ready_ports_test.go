//go:build linux

package guardian

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
)

func TestStartChecksEachAwaitedPortOnce(t *testing.T) {
	for name, c := range map[string]struct {
		route *lease.Route
		ready sup.Ready
		want  []int
	}{
		"without a route":       {nil, sup.Ready{After: 1}, []int{81, 80}},
		"the route comes first": {&lease.Route{Port: 80}, sup.Ready{Notify: true}, []int{80, 81}},
		"a probe shows one":     {&lease.Route{Port: 80}, sup.Ready{TCP: ":80"}, []int{81}},
	} {
		task := newTask(agent.Spawn{Spawn: lease.Spawn{Route: c.route, ListenPorts: []int{81, 80, 81}}})
		task.readiness = &readiness{spec: c.ready}
		var got []int
		for port := task.nextListenPort(); port != 0 && len(got) < 9; port = task.nextListenPort() {
			got = append(got, port)
			task.readiness.awaitsListen, task.readiness.spec = true, *portProbe(port)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the start waits for the ports %v, want %v", name, got, c.want)
		}
	}
}

func TestReadyCommandGetsMoreTimeInAStartThatMayWait(t *testing.T) {
	const s = int64(time.Second)
	for longestStart, want := range map[int64][]int64{0: {1, 1, 1, 1, 1}, 600 * s: {1, 4, 16, 30, 30}} {
		task := newTask(agent.Spawn{Spawn: lease.Spawn{InitTimeout: 30 * s, MaxInitTimeout: longestStart}})
		task.readiness = &readiness{spec: sup.Ready{Command: []string{"check"}, Timeout: sup.Duration(s)}}
		schedule := task.newReadySchedule()
		var got []int64
		for now := schedule.due; len(got) < len(want); {
			_, timeoutAt := schedule.next(now)
			got, now = append(got, (timeoutAt-now)/s), timeoutAt
			schedule.next(now)
			schedule.result(schedule.seq, "killed")
		}
		if !slices.Equal(got, want) {
			t.Errorf("with a longest start of %s, the probes have %v seconds, want %v", time.Duration(longestStart), got, want)
		}
	}
}

func TestAnswersToProbesDoNotHideTheCause(t *testing.T) {
	tail := outputTail{probed: true}
	tail.mask.Add([]byte("swordfish"))
	tail.add([]byte("cannot open the table invoices with swordfish\n"))
	for i := range 1000 {
		tail.add(fmt.Appendf(nil, "[%x0] Started GET /up at 12:00:%d\nCompleted 500 in %dms\n", i, i, i%7))
	}
	for name, got := range map[string]string{"excerpt": tail.excerpt(), "last output": tail.lines()} {
		if !strings.HasPrefix(got, "cannot open the table invoices with [redacted]\n") || strings.Count(got, "\n") != 2 {
			t.Errorf("the %s is %q, want the cause and the last answer", name, got)
		}
	}
}
