package execsvc

import (
	"context"
	"maps"
	"testing"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

func servicesOf(backends ...fsm.Backend) fsm.Services {
	return fsm.Services{Ports: []fsm.Service{{Listen: "127.0.0.1:80", Nodes: []sup.NodeName{"n1"}, Backends: backends}}}
}

func backendOn(node sup.NodeName, id sup.ChildID, ready bool) fsm.Backend {
	return fsm.Backend{Key: sup.Key{Supervisor: "shop", Child: id}, Inc: sup.Incarnation{Gen: 1, Index: 5}, Node: node, Ready: ready}
}

func TestReadyBackendsShareConnectionsEvenly(t *testing.T) {
	port := newTable(servicesOf(backendOn("n1", "a", true), backendOn("n1", "unready", false),
		backendOn("silent", "b", true), backendOn("n2", "c", true))).ports["127.0.0.1:80"]
	avoid := func(node sup.NodeName) bool { return node == "silent" }
	first := map[sup.ChildID]int{}
	for range 100 {
		for b := range port.candidates(avoid) {
			first[b.Key.Child]++
			break
		}
	}
	if want := map[sup.ChildID]int{"a": 50, "c": 50}; !maps.Equal(first, want) {
		t.Errorf("got %v, want %v", first, want)
	}
	tried := 0
	for range port.candidates(avoid) {
		tried++
	}
	if tried != 4 {
		t.Errorf("%d of 4 backends are tried when all fail", tried)
	}
}

func TestDestinationAdmitsOnlyPublishedBackends(t *testing.T) {
	b := backendOn("n2", "a", true)
	table, previous := newTable(servicesOf(b)), backendID{b.Key, b.Inc.Token() - 1}
	for _, c := range []struct {
		from sup.NodeName
		q    publishRequest
		want sup.Code
	}{
		{"n1", publishRequest{"127.0.0.1:80", idOf(&b)}, ""},
		{"n3", publishRequest{"127.0.0.1:80", idOf(&b)}, sup.CodeForbidden},
		{"n1", publishRequest{"127.0.0.1:81", idOf(&b)}, sup.CodeForbidden},
		{"n1", publishRequest{"127.0.0.1:80", previous}, sup.CodeNotRunning},
	} {
		if _, err := table.admit(c.from, c.q); codeOf(err) != c.want {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestTableNeverGoesBack(t *testing.T) {
	var h tableHolder
	h.init()
	h.update(servicesOf(), tableVersion{Gen: 1, Index: 9})
	h.update(fsm.Services{}, tableVersion{Gen: 1, Index: 8})
	table, v := h.versioned()
	if len(table.Ports) != 1 {
		t.Error("an older table replaced a newer one")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if h.await(ctx, v).Services != nil || h.await(ctx, tableVersion{Gen: 1, Index: 10}).Services != nil || h.await(ctx, tableVersion{}).Services == nil {
		t.Error("the table must be sent exactly to callers that have a different, older one")
	}
	h.update(fsm.Services{}, tableVersion{Gen: 2, Index: 1})
	if len(h.load().Ports) != 0 {
		t.Error("the table of a recovered cluster was ignored")
	}
}
