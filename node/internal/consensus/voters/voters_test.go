package voters

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// up and others are servers as the leader finds them, in the order of the configuration: an ID, and why it does not count.
func conf(servers ...string) (all []Found) {
	for _, s := range servers {
		id, not, _ := strings.Cut(s, " ")
		suffrage := raft.Voter
		if strings.HasPrefix(id, "(") {
			id, suffrage = strings.Trim(id, "()"), raft.Nonvoter
		}
		all = append(all, Found{Server: raft.Server{ID: raft.ServerID(id), Suffrage: suffrage}, Not: not})
	}
	return all
}

// B3, B4: in each case, a different order of steps loses entries, or leaves a majority that is up
// without a leader.
func TestJoinSteps(t *testing.T) {
	for _, c := range []struct {
		name  string
		conf  []Found
		want  Move
		waits string
	}{
		{"all are up: the new one gets its vote", conf("n1/a", "n2/b", "n3/c", "(n4/d)"), Move{Vote: "n4/d"}, ""},
		{"it lacks a part of the log", conf("n1/a", "n2/b", "n3/c", "(n4/d) its log has entry 5 of 9"), Move{}, "its log has entry 5 of 9"},
		{"3 → 4 while one reboots: with three of four up no server could lead", conf("n1/a it reboots", "n2/b", "n3/c", "(n4/d)"), Move{}, "n1: it reboots"},
		{"a replaced one is not waited for", conf("n1/a", "n2/b it is gone", "n3/c", "(n2/d)"), Move{Vote: "n2/d"}, ""},
		{"two are replaced at the same time", conf("n1/a", "n2/b it is gone", "n3/c it is gone", "n4/d", "n5/e", "(n2/f)", "(n3/g)"), Move{Vote: "n2/f"}, ""},
		{"while it is replaced another one reboots", conf("n1/a it reboots", "n2/b it is gone", "n3/c", "(n2/d)"), Move{}, "n1: it reboots"},
		{"the new disk votes: the previous one is removed", conf("n1/a", "n2/b it is gone", "n3/c", "n2/d"), Move{Remove: "n2/b"}, ""},
		{"removal needs a majority without it", conf("n1/a it reboots", "n2/b it is gone", "n3/c", "n2/d it lags"), Move{}, "no majority"},
		{"a waiting join blocks no other", conf("n1/a", "n2/b it is gone", "n3/c", "(n4/d) it is gone", "(n2/e)"), Move{Vote: "n2/e"}, "n4/d:it is gone"},
		{"a disk emptied again before it could vote is removed", conf("n1/a", "n2/b it is gone", "n3/c", "(n2/d) it is gone", "(n2/e)"), Move{Remove: "n2/d"}, ""},
		{"nothing joins", conf("n1/a", "n2/b it is gone", "n3/c"), Move{}, ""},
	} {
		got, waits := Next(c.conf)
		if got != c.want || !strings.Contains(fmt.Sprint(waits), c.waits) || c.waits == "" && len(waits) > 0 {
			t.Errorf("%s: %+v, waits %v; want %+v, %q", c.name, got, waits, c.want, c.waits)
		}
	}
}

// B6: a server that is up and lags is no help to those that stay.
func TestRemovalEligibility(t *testing.T) {
	for _, c := range []struct {
		name, id, says string
		conf           []Found
	}{
		{"all are up", "n2/b", "", conf("n1/a", "n2/b", "n3/c")},
		{"it is down itself", "n2/b", "", conf("n1/a", "n2/b it is gone", "n3/c")},
		{"one that stays lags", "n2/b", "of 2 remaining servers, 1 would be up to date", conf("n1/a", "n2/b", "n3/c its log has entry 1 of 200")},
		{"a new one has no vote yet", "n2/b", "n3: it is gone", conf("n1/a", "n2/b", "n3/c it is gone", "(n4/d)")},
		{"the last one", "n1/a", "it is the only server", conf("n1/a")},
	} {
		if why := MayRemove(c.conf, raft.ServerID(c.id)); !strings.Contains(why, c.says) || (why == "") != (c.says == "") {
			t.Errorf("%s: %q, want %q", c.name, why, c.says)
		}
	}
}

func TestQuorumLoss(t *testing.T) {
	all := []raft.ServerID{"n1/a", "n2/a", "n3/a", "n4/a", "n5/a"}
	for _, c := range []struct {
		servers, gone int
		lost          bool
	}{
		{0, 0, false}, // a new server has not heard who they are
		{1, 0, false}, {1, 1, true}, {2, 1, true}, {3, 1, false}, {3, 2, true}, {4, 2, true}, {5, 2, false}, {5, 3, true},
	} {
		if got := IsLost(all[:c.servers], func(id raft.ServerID) bool { return slices.Contains(all[:c.gone], id) }); got != c.lost {
			t.Errorf("%d of %d are gone: %t", c.gone, c.servers, got)
		}
	}
}
