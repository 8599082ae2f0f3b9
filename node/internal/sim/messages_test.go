package sim

import (
	"testing"

	"github.com/supnode/supnode/test/machine"
)

func addMessages(p *Plan) {
	p.Traders, p.Most, p.Clients = true, 2, 1
	p.Mixed, p.Every[faultInstall] = false, 0
}

func TestMessagesUnderAllFaults(t *testing.T) {
	o := Options{Tune: addMessages}
	if *withTrace {
		o.Trace = t.Output()
	}
	stats, n := swarm(t, searchSeeds(3, 100), o)
	t.Logf("%d messages; %d elections, %d nodes declared down", stats.Messages, stats.Elections, stats.NodeDowns)
	if stats.Messages < 10*n {
		t.Error("too few messages to test the rules")
	}
}

func addTraderStops(p *Plan) {
	addMessages(p)
	p.StopsTraders = true
}

func TestKeysSurviveEveryStart(t *testing.T) {
	for _, nested := range []bool{false, true} {
		o := Options{Tune: func(p *Plan) { addTraderStops(p); p.NestedTraders = nested }}
		if stats, n := swarm(t, searchSeeds(2, 20), o); stats.Messages < 5*n {
			t.Errorf("only %d messages were delivered", stats.Messages)
		}
	}
}

// A finished child stays down after an apply has started it with another spec, and it has crashed (S54).
func TestFinishedChildIsRevertedAfterACrash(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	swarm(t, []uint64{646226270}, Options{Tune: addMessages})
}
