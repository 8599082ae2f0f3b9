package bootstrap

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

func TestSilentFounderIsNotTakenForAnOldOne(t *testing.T) {
	reads := func(version int) answer { return answer{Reply: Reply{Who: peers.WhoReply{Reads: version}}} }
	current, silent := reads(format.Version), answer{failure: "no response"}
	for name, c := range map[string]struct {
		n2, n3 answer
		want   int
	}{
		"all current":          {current, current, format.Version},
		"one older":            {current, reads(format.Oldest), format.Oldest},
		"silent":               {current, silent, 0},
		"silent, but reported": {answer{Reply: Reply{Version: format.Version}}, silent, format.Version},
	} {
		first := &Bootstrapper{version: foundingVersion(Founders{"n1": "disk"}, map[sup.NodeName]answer{"n2": c.n2, "n3": c.n3})}
		disk, restarted := raft.NewInmemStore(), &Bootstrapper{}
		expect.NoError(t, first.RememberVersion(disk))
		expect.NoError(t, restarted.RememberVersion(disk))
		if got := restarted.Version(); got != c.want {
			t.Errorf("%s: got version %d, want %d", name, got, c.want)
		}
	}
}
