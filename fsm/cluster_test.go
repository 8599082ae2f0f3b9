package fsm

import "testing"

// Commands that begin a cluster, term or generation take effect once. A repeat from a leader that
// missed the first is stale and changes nothing.
func TestOutdatedClusterCommandsAreStale(t *testing.T) {
	w := newWorld(t)
	w.apply(Command{Establish: &Establish{Term: 3, Leader: "n2"}})
	w.apply(Command{Bump: &Bump{Gen: 5}})
	for what, c := range map[string]Command{
		"another cluster":                    {Bootstrap: &Bootstrap{Cluster: "other"}},
		"the same term":                      {Establish: &Establish{Term: 3, Leader: "n3"}},
		"an earlier term":                    {Establish: &Establish{Term: 2, Leader: "n1"}},
		"the same generation":                {Bump: &Bump{Gen: 5}},
		"an earlier generation":              {Bump: &Bump{Gen: 4}},
		"releasing a different hold":         {Released: &Released{Gen: 4}},
		"retiring a TTL that is not pending": {TTLRetired: &TTLRetired{}},
	} {
		if res := w.apply(c).Results[0]; res.Status != Stale {
			t.Errorf("%s: got %+v, want a stale result", what, res)
		}
	}
	switch s := w.s; {
	case s.cluster != "c":
		t.Errorf(`the cluster is %q after stale commands, want "c"`, s.cluster)
	case s.term != 3 || s.leader != "n2":
		t.Errorf("%s leads in term %d after stale commands, want n2 in term 3", s.leader, s.term)
	case s.gen != 5 || !s.onHold:
		t.Errorf("the generation is %d and onHold is %t after stale commands, want 5 and true", s.gen, s.onHold)
	}
	if res := New().Apply(1, Entry{Commands: []Command{{Bootstrap: &Bootstrap{}}}}).Results[0]; res.Status != Stale {
		t.Errorf("bootstrapped a cluster without a name: %+v", res)
	}
}
