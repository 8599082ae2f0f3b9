package election

import (
	"slices"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func TestL10FindClosedPorts(t *testing.T) {
	var (
		open        = portTest{answered: true}
		down        = portTest{toVoter: "timeout"}
		closed      = portTest{answered: true, toVoter: "timeout"}
		cannotDial  = portTest{answered: true, toLeader: "timeout"}
		neitherDial = portTest{answered: true, toLeader: "timeout", toVoter: "timeout"}
	)
	type names = []sup.NodeName
	for name, c := range map[string]struct {
		tests []portTest // of n2, n3 and so on; n1 leads
		want  names
	}{
		"one server":                    {},
		"all open":                      {[]portTest{open, open}, nil},
		"nobody answers":                {[]portTest{down, down}, nil},
		"closed follower":               {[]portTest{open, closed}, names{"n3"}},
		"follower that no call reaches": {[]portTest{open, {renews: true, toVoter: "timeout"}}, names{"n3"}},
		"closed leader":                 {[]portTest{cannotDial, cannotDial}, names{"n1"}},
		"closed leader, follower down":  {[]portTest{cannotDial, down}, names{"n1"}},
		"closed leader and follower":    {[]portTest{neitherDial, cannotDial}, names{"n1", "n2"}},
		"one link is cut":               {[]portTest{neitherDial, open}, nil},
		"two of five cannot connect":    {[]portTest{cannotDial, cannotDial, open, open}, nil},
		"only two of five can connect":  {[]portTest{cannotDial, cannotDial, down, open}, names{"n1"}},
		"only half of four can connect": {[]portTest{cannotDial, cannotDial, open}, names{"n1"}},
	} {
		for i := range c.tests {
			c.tests[i].voter = names{"n2", "n3", "n4", "n5"}[i]
		}
		var got names
		for _, port := range findClosedPorts("n1", c.tests) {
			got = append(got, port.Server)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the closed ports are %v, want %v", name, got, c.want)
		}
	}
}
