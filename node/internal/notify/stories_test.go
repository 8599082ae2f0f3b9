package notify

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// A step changes the world, and then lets time pass.
type step struct {
	change func(*world)
	wait   time.Duration
}

func lasts(d time.Duration, problems ...service.Problem) step {
	return step{func(w *world) { w.problems = problems }, d}
}

func leads(name sup.NodeName, d time.Duration) step {
	return step{func(w *world) { w.leader = name }, d}
}

func starts(name sup.NodeName) step { return step{change: func(w *world) { w.start(name) }} }
func stops(name sup.NodeName) step  { return step{change: func(w *world) { w.servers[name].stop() }} }

// leaves adds an agent that has stopped in order.
func leaves(name sup.NodeName) step {
	return step{change: func(w *world) {
		w.apply(fsm.Command{Establish: &fsm.Establish{Term: 2, Leader: "n1"}})
		w.apply(fsm.Command{Register: &fsm.Register{Node: name, ID: "id", Addr: "127.0.0.1:7102", Level: format.Version}})
		w.apply(fsm.Command{Left: &fsm.Left{Node: name, Session: w.state.Node(name).Session}})
	}}
}

func ofChild(kind *health.Kind, child sup.Name, detail string) service.Problem {
	return kind.Complete(service.Problem{Supervisor: child, Subject: string(child), Detail: fmt.Sprintf("%s %s", child, detail)})
}

func ofNode(kind *health.Kind, node sup.NodeName, detail string) service.Problem {
	return kind.Complete(service.Problem{Node: node, Detail: detail})
}

func TestStories(t *testing.T) {
	const second, minute, hour = time.Second, time.Minute, time.Hour
	var (
		degraded = ofChild(health.Degraded, "shop/web", "is degraded: see ps")
		down     = ofChild(health.ServiceDown, "shop/web", "is down: see logs")
		cutOff   = ofChild(health.Disconnected, "shop/web", "is disconnected: release n2")
		crashing = ofChild(health.CrashLoop, "shop/web", "is in a crash loop")
		slow     = ofChild(health.SlowStart, "shop/web", "is still starting")
		blogDown = ofChild(health.ServiceDown, "blog/web", "is down: see logs")
		lost     = ofNode(health.NodeDown, "n1", "it is down; start it")
		left     = ofNode(health.ServerDown, "n2", "this server has left")
		off      = ofNode(health.AgentsOff, "", "a1 has stopped")
	)
	lowDisk := func(node sup.NodeName) service.Problem { return ofNode(health.DiskLow, node, "free some space") }
	ordinaryDay := []step{
		lasts(20*second, degraded), lasts(6 * hour), // a rolling deploy
		lasts(20*second, down), lasts(25*second, down, slow), lasts(6 * hour), // the deploy of a slow single replica
		lasts(50*second, left), lasts(6 * hour), // the reboot of a follower
		stops("n1"), leads("", 5*second), leads("n2", 0), lasts(45*second, lost, down), starts("n1"), lasts(6 * hour), // and of the leader
		leads("n1", 0),
	}

	for name, story := range map[string]struct {
		steps []step
		// want has the time and sender of each message with its lines, and each pause in the heartbeat.
		want []string
	}{
		"worsens": {
			[]step{lasts(5*minute, degraded), lasts(5*minute, down), lasts(hour)},
			[]string{
				"1m10s n1 | warning: shop/web is degraded: see ps",
				"6m10s n1 | critical: shop/web is down: see logs | resolved: shop/web is degraded",
				"10m30s n1 | resolved: shop/web is down",
				"no heartbeat from 4m40s to 10m10s",
			},
		},
		"worsens twice within a minute": {
			[]step{lasts(5*minute, degraded), lasts(40*second, down), lasts(hour, cutOff)},
			[]string{
				"1m10s n1 | warning: shop/web is degraded: see ps",
				"6m50s n1 | critical: shop/web is disconnected: release n2 | resolved: shop/web is degraded",
				"no heartbeat after 4m40s",
			},
		},
		"worsens briefly and ends": {
			[]step{lasts(5*minute, degraded), lasts(30*second, down), lasts(hour)},
			[]string{"1m10s n1 | warning: shop/web is degraded: see ps", "6m0s n1 | resolved: shop/web is degraded"},
		},
		"improves": {
			[]step{lasts(5*minute, down), lasts(5*minute, degraded), lasts(hour)},
			[]string{
				"1m10s n1 | critical: shop/web is down: see logs",
				"6m10s n1 | warning: shop/web is degraded: see ps | resolved: shop/web is down",
				"10m30s n1 | resolved: shop/web is degraded",
				"no heartbeat from 0s to 5m10s",
			},
		},
		"ends while another app fails": {
			[]step{lasts(5*minute, degraded), lasts(hour, blogDown)},
			[]string{
				"1m10s n1 | warning: shop/web is degraded: see ps",
				"5m30s n1 | resolved: shop/web is degraded",
				"6m10s n1 | critical: blog/web is down: see logs",
				"no heartbeat after 4m40s",
			},
		},
		"ends amid endless brief problems": {
			append([]step{lasts(5*minute, lowDisk("n2"))}, slices.Repeat([]step{lasts(40*second, degraded), lasts(40*second, slow)}, 20)...),
			[]string{"1m10s n1 | warning: n2: free some space", "10m0s n1 | resolved: A disk of n2 is nearly full"},
		},
		"crash loop": {
			[]step{lasts(30*second, down), lasts(30*minute, down, crashing), lasts(hour)},
			[]string{
				"1m10s n1 | critical: shop/web is down: see logs | warning: shop/web is in a crash loop; see `supnode logs shop/web`",
				"31m0s n1 | resolved: shop/web is down | resolved: shop/web is crashing",
				"no heartbeat from 0s to 30m40s",
			},
		},
		"flaps quickly": {
			append(slices.Repeat([]step{lasts(10*second, degraded), lasts(20 * second)}, 20), lasts(hour)),
			[]string{"1m10s n1 | warning: shop/web is degraded: see ps", "10m10s n1 | resolved: shop/web is degraded"},
		},
		"flaps slowly": {
			append(slices.Repeat([]step{lasts(2*minute, degraded), lasts(2 * minute)}, 10), lasts(hour)),
			[]string{
				"1m10s n1 | warning: shop/web is degraded: see ps",
				"2m30s n1 | resolved: shop/web is degraded",
				"5m10s n1 | warning: shop/web is degraded: see ps",
				"43m0s n1 | resolved: shop/web is degraded",
			},
		},
		"flaps, and then worsens": {
			[]step{lasts(2*minute, degraded), lasts(2 * minute), lasts(2*minute, degraded), lasts(hour, down)},
			[]string{
				"1m10s n1 | warning: shop/web is degraded: see ps",
				"2m30s n1 | resolved: shop/web is degraded",
				"5m10s n1 | warning: shop/web is degraded: see ps",
				"7m10s n1 | critical: shop/web is down: see logs | resolved: shop/web is degraded",
				"no heartbeat after 5m40s",
			},
		},
		"moves to another node": {
			[]step{lasts(5*minute, lowDisk("n2")), lasts(5*minute, lowDisk("n3")), lasts(hour)},
			[]string{
				"1m10s n1 | warning: n2: free some space",
				"6m10s n1 | warning: n3: free some space | resolved: A disk of n2 is nearly full",
				"10m30s n1 | resolved: A disk of n3 is nearly full",
			},
		},
		"is hidden by an agent that stops": {
			[]step{lasts(5*minute, lowDisk("a1")), leaves("a1"), lasts(minute), lasts(hour, off)},
			[]string{
				"1m10s n1 | warning: a1: free some space",
				"7m11s n1 | warning: a1 has stopped; " + health.AgentsOff.Remedy,
			},
		},
		"spans a transfer of the leadership": {
			[]step{lasts(5*minute, down), leads("n2", 5*minute), lasts(5 * minute), leads("n1", hour)},
			[]string{
				"1m10s n1 | critical: shop/web is down: see logs",
				"11m0s n2 | resolved: shop/web is down",
				"no heartbeat from 0s to 10m10s",
			},
		},
		"ends while the leader is lost": {
			[]step{lasts(5*minute, degraded), stops("n1"), leads("n2", 0), lasts(5*minute, lost), starts("n1"), lasts(hour)},
			[]string{
				"1m10s n1 | warning: shop/web is degraded: see ps",
				"6m10s n2 | warning: n1: it is down; start it | resolved: shop/web is degraded",
				"10m30s n2 | resolved: Node n1 is down",
			},
		},
		"spans a restart of the leader, which is slow to find it": {
			[]step{lasts(5*minute, degraded), stops("n1"), lasts(9 * second), starts("n1"), lasts(41 * second), lasts(5*minute, degraded), lasts(hour)},
			[]string{"1m10s n1 | warning: shop/web is degraded: see ps", "11m50s n1 | resolved: shop/web is degraded"},
		},
		"spans a loss of the quorum": {
			[]step{lasts(5*minute, degraded), stops("n2"), leads("", 5*minute), leads("n1", 5*minute), lasts(hour)},
			[]string{
				"1m10s n1 | warning: shop/web is degraded: see ps",
				"6m10s n1 | critical: n1: it has no leader, so nothing can start or change; start the missing servers or check the network",
				"10m30s n1 | resolved: n1 cannot reach a leader",
				"16m0s n1 | resolved: shop/web is degraded",
				"no heartbeat from 4m40s to 10m10s",
			},
		},
		"ordinary week": {slices.Repeat(ordinaryDay, 7), nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inWorld(t, func(w *world) { w.play(story.steps, story.want) }, "n2")
		})
	}
}

// monitorTolerance is the silence after which the guide's monitor alerts: a period of one minute, and a grace of three.
const monitorTolerance = 4 * time.Minute

func (w *world) play(steps []step, want []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range steps {
		s.change(w)
		w.mu.Unlock()
		time.Sleep(s.wait)
		w.mu.Lock()
	}
	var got []string
	for _, m := range w.messages {
		lines, _ := strings.CutPrefix(m.Content, fmt.Sprintf("supnode on %s reports:", m.From))
		lines, _ = strings.CutSuffix(lines, fmt.Sprintf("\ncluster c at %s.test:7101", m.From))
		got = append(got, fmt.Sprint(m.at.Round(time.Second), " ", m.From, strings.ReplaceAll(lines, "\n", " | ")))
		if m.Cluster != "c" || !strings.HasSuffix(m.Content, ":7101") {
			w.t.Errorf("this message does not name its cluster: %+v", m)
		}
	}
	var last time.Duration
	for _, at := range w.beatsAt {
		if at-last > monitorTolerance {
			got = append(got, fmt.Sprintf("no heartbeat from %s to %s", last, at))
		}
		last = at
	}
	if time.Since(w.began)-last > monitorTolerance {
		got = append(got, fmt.Sprintf("no heartbeat after %s", last))
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if w.writes > len(w.messages) {
		w.t.Errorf("%d log entries for %d messages", w.writes, len(w.messages))
	}
}

func TestRecordFitsIntoASecretAndKeepsCriticalProblems(t *testing.T) {
	inWorld(t, func(w *world) {
		many := []service.Problem{down}
		for i := range maxTracked - 1 {
			many = append(many, ofChild(health.Degraded, sup.Name(fmt.Sprintf("app/%0100d", i)), "is degraded"))
		}
		w.after(w.have(many...), 0)
		time.Sleep(10 * time.Minute)
		record := readRecord(w.servers["n1"]).Current.Value
		if len(record) > sup.MaxSecret || len(record) < sup.MaxSecret/2 || !strings.Contains(string(record), down.Kind) {
			t.Errorf("the record has %d bytes: %.200s", len(record), record)
		}
	})
}
