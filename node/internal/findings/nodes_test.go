package findings

import (
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
)

func TestSingleServerIsReportedFromThreeHosts(t *testing.T) {
	for _, c := range []struct {
		servers     int
		addrs, want string
	}{
		{1, "a:1 b:1 c:1", "only server"},
		{2, "a:1 b:1 c:1", "only two servers"},
		{2, "a:1 b:1", ""},
		{3, "a:1 b:1 c:1", ""},
		{1, "a:1 b:1 b:2", ""},
		{1, "127.0.0.1:1 127.0.0.2:1 127.0.0.3:1", ""},
	} {
		var nodes []*fsm.Node
		for i, addr := range strings.Fields(c.addrs) {
			nodes = append(nodes, &fsm.Node{Addr: addr, Status: fsm.MemberUp, Voter: i < c.servers})
		}
		expectOne(t, singleServer(c.servers, slices.Values(nodes)), c.want)
	}
}
