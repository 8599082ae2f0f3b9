package page

import (
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// failover is a history in which the leader n1 is killed at 140, and its child runs on n2 from 170.
func failover() *history.History {
	a, b := history.Key{Child: "a"}, history.Key{Child: "b"}
	life := func(key history.Key, node string, from, to history.Instant) history.Life {
		return history.Life{Key: key, Node: node, Role: history.Main, Start: from, Ticks: []history.Instant{from, to}}
	}
	election := func(leader string, at int64) history.Event {
		return history.Event{Type: history.LeaderChanged, Leader: leader, Time: time.Unix(0, at)}
	}
	return &history.History{
		Nodes: []string{"n1", "n2"}, Clocks: []history.Sync{{Wall: time.Unix(0, 0)}},
		Ops: []history.Op{
			{Key: a, Kind: history.OpStart, Outcome: history.OK, Returned: 100},
			{Key: b, Kind: history.OpStart, Outcome: history.OK, Returned: 100},
		},
		Lives:   []history.Life{life(a, "n1", 100, 140), life(a, "n2", 170, 200), life(b, "n2", 100, 200)},
		Actions: []history.Action{{At: 140, Node: "n1", What: history.Killed}},
		Rounds:  []history.Round{{Fault: "kill-leader", Inject: 140}},
		Streams: []history.Stream{{Events: []history.Event{election("n1", 90), election("n2", 150)}}},
	}
}

func TestChartShowsCountsAndLeaders(t *testing.T) {
	html := written(t, failover(), nil)
	for _, want := range []string{
		"0.00,0 40.00,0 40.00,1 70.00,1 70.00,0 100.00,0", `points="0.00,0 100.00,0 "`, "2 of 2 expected children run at the end",
		`class="term"><rect x="0.00%" width="40.00%"`, `class="term"><rect x="50.00%" width="50.00%"`, "n2 leads",
	} {
		if !strings.Contains(html, want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}

func TestReportBeginsWithKilledNodes(t *testing.T) {
	var r Run
	r.Add("paused", twice(t), nil, nil, "")
	r.Add("killed", failover(), nil, nil, "")
	if first := r.Shown()[0].Title; first != "killed" {
		t.Errorf("the report begins with the cluster %q", first)
	}
}
