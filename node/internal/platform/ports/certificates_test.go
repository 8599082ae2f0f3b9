package ports

import (
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/consensus/view"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/platform/certs"
	"github.com/supnode/supnode/node/internal/platform/proxy"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

func TestOnlyTheNodesOfARouteGetItsKey(t *testing.T) {
	bundle, _ := certs.SelfSign("shop.test")
	table := newTable(fsm.Services{Routes: []fsm.Route{{Host: "shop.test", Secret: "cert", Nodes: []sup.NodeName{"n1"}}},
		Secrets: map[string]int64{"cert": 1, fsm.ACMEAccount: 1}})
	for node, serves := range map[sup.NodeName]bool{"n1": true, "n2": false} {
		found := table.certificates("cluster", node, []string{"cert", "other", fsm.ACMEAccount},
			func(string, int64) []byte { return bundle })
		if c := found["cert"]; len(found) != 2 || c.Expires == 0 || (c.PEM != nil) != serves || found[fsm.ACMEAccount].PEM != nil {
			t.Errorf("%s gets %+v", node, found)
		}
	}
}

func TestHostKeepsItsCertificateUntilTheSuccessorIsValid(t *testing.T) {
	table := newTable(fsm.Services{Routes: []fsm.Route{{Host: "shop.test", Secret: "next", Nodes: []sup.NodeName{"n1"}}}})
	now := time.Now().Unix()
	previous := map[string]certificate{"shop.test": {PEM: []byte("old"), Expires: now + 900}}
	for _, c := range []struct {
		next certificate
		want string
	}{{certificate{}, "old"}, {certificate{PEM: []byte("new"), Expires: now - 60}, "old"}, {certificate{PEM: []byte("new"), Expires: now + 600}, "new"}} {
		if got := table.certificatesByHost("n1", map[string]certificate{"next": c.next}, previous)["shop.test"].PEM; string(got) != c.want {
			t.Errorf("with %+v, the node serves %q", c.next, got)
		}
	}
	if got := table.certificatesByHost("n2", nil, previous); len(got) > 0 {
		t.Error("a node keeps the key of a route that it no longer serves")
	}
}

func TestHTTPSIsNotReportedOpenWithoutCertificates(t *testing.T) {
	s := New(&service.Host{View: view.New(view.View{}), Peers: &peers.Client{Name: "n1"}}, nil)
	r := &Router{Publisher: s.Publish(nil, proxy.NewManager("n1", true, hclog.NewNullLogger()))}
	r.table.update(fsm.Services{Routes: []fsm.Route{{Host: "shop.test", Secret: "cert", Nodes: []sup.NodeName{"n1"}}}})
	for _, unloadable := range []bool{false, true} {
		r.unloadable.Store(unloadable)
		if got := r.status("").Listeners[1]; got.Open || (got.Problem != "") != unloadable {
			t.Errorf("with failed fetches: %t, got %+v", unloadable, got)
		}
	}
}
