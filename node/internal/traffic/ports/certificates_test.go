package ports

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/traffic/certs"
	sup "github.com/supnode/supnode/supervisor"
)

func TestOnlyTheNodesOfARouteGetItsKey(t *testing.T) {
	bundle, _ := certs.SelfSign("shop.test")
	table := newTable(fsm.Services{Routes: []fsm.Route{{Host: "shop.test", Secret: "cert", Nodes: []sup.NodeName{"n1"}}},
		Secrets: map[string]int64{"cert": 1, fsm.ACMEAccount: 1}})
	for node, serves := range map[sup.NodeName]bool{"n1": true, "n2": false} {
		found := table.certificates(node, []string{"cert", "other", fsm.ACMEAccount}, func(string, int64) []byte { return bundle })
		if c := found["cert"]; len(found) != 2 || c.Expires == 0 || (c.PEM != nil) != serves || found[fsm.ACMEAccount].PEM != nil {
			t.Errorf("%s gets %+v", node, found)
		}
	}
}
