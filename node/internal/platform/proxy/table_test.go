package proxy

import (
	"maps"
	"testing"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// tableOf returns the table of node n2, with a port on which n1 listens.
func tableOf(backends ...fsm.Backend) *table {
	services := fsm.Services{Ports: []fsm.Service{{Listen: "127.0.0.1:80", Nodes: []sup.NodeName{"n1"}, Backends: backends}}}
	return newTable(&Config{Node: "n2", Services: services}, func(Listener) *account { return nil })
}

func backendOn(node sup.NodeName, id sup.ChildID, ready bool) fsm.Backend {
	return fsm.Backend{Key: sup.Key{Supervisor: "shop", Child: id}, Inc: sup.Incarnation{Gen: 1, Index: 5}, Node: node, Ready: ready}
}

func TestReadyBackendsShareConnectionsEvenly(t *testing.T) {
	port := tableOf(backendOn("n1", "a", true), backendOn("n1", "unready", false),
		backendOn("silent", "b", true), backendOn("n2", "c", true)).ports["127.0.0.1:80"]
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

func TestUnreadyBackendsShareConnectionsEvenly(t *testing.T) {
	var backends []fsm.Backend
	for _, id := range []sup.ChildID{"a", "b", "c", "d"} {
		backends = append(backends, backendOn("n1", id, false))
		port, first := tableOf(backends...).ports["127.0.0.1:80"], map[sup.ChildID]int{}
		for range backends {
			for b := range port.candidates(func(sup.NodeName) bool { return false }) {
				first[b.Key.Child]++
				break
			}
		}
		if len(first) != len(backends) {
			t.Errorf("%d backends got %v", len(backends), first)
		}
	}
}

func TestDestinationAdmitsOnlyPublishedBackends(t *testing.T) {
	b := backendOn("n2", "a", true)
	table, previous := tableOf(b), backendID{b.Key, b.Inc.Token() - 1}
	for _, c := range []struct {
		from sup.NodeName
		q    streamRequest
		want sup.Code
	}{
		{"n1", streamRequest{Listen: "127.0.0.1:80", Run: idOf(&b)}, ""},
		{"n3", streamRequest{Listen: "127.0.0.1:80", Run: idOf(&b)}, sup.CodeForbidden},
		{"n1", streamRequest{Listen: "127.0.0.1:81", Run: idOf(&b)}, sup.CodeForbidden},
		{"n1", streamRequest{Listen: "127.0.0.1:80", Run: previous}, sup.CodeNotRunning},
	} {
		if _, _, err := table.admit(c.from, c.q); err == nil != (c.want == "") || err != nil && RefusalOf(err).Code != string(c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestConnectionsAreKeptOnlyForCurrentReplicas(t *testing.T) {
	for _, size := range []int{1, maxUnindexed + 1} {
		var backends []fsm.Backend
		for i := range size {
			backends = append(backends, backendOn("n1", sup.ChildID(rune('a'+i)), true))
		}
		table := newTable(&Config{Node: "n2", Services: fsm.Services{Routes: []fsm.Route{
			{Host: "a.test", Path: "/", Nodes: []sup.NodeName{"n2"}, Backends: backends},
			{Host: "elsewhere.test", Path: "/", Nodes: []sup.NodeName{"n1"}, Backends: backends},
		}}}, func(Listener) *account { return nil })
		last := idOf(&backends[size-1])
		for replica, want := range map[routeReplica]bool{
			{"a.test/", last, 0}: true, {"a.test/", last, 81}: false, {"a.test/", backendID{last.Key, 1}, 0}: false,
			{"elsewhere.test/", last, 0}: false, {"removed.test/", last, 0}: false,
		} {
			if got := table.servesReplica(replica); got != want {
				t.Errorf("with %d replicas, servesReplica(%v) = %t, want %t", size, replica, got, want)
			}
		}
	}
}
