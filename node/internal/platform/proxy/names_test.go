package proxy

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/container/privatenet"
	sup "github.com/supnode/supnode/supervisor"
)

// namesTable returns the table of node n2, in which n1 runs a private container of shop and n3 one of blog.
func namesTable(siblings ...fsm.Sibling) *table {
	return newTable(&Config{Node: "n2", Services: fsm.Services{Networks: []fsm.Network{
		{Supervisor: "shop", Clients: []fsm.Backend{{Node: "n1"}}, Siblings: siblings},
		{Supervisor: "blog", Clients: []fsm.Backend{{Node: "n3"}}},
	}}}, func(Listener) *account { return nil })
}

func askFor(n sup.Name, host string, port uint16) siblingRequest {
	return siblingRequest{Supervisor: n, To: netip.AddrPortFrom(privatenet.AddressOf(host), port)}
}

func TestSiblingsAreAdmittedOnlyFromTheirSupervisor(t *testing.T) {
	db, api := backendOn("n2", "db", true), backendOn("n2", "api.2", true)
	api.Port = 8001
	table := namesTable(
		fsm.Sibling{ID: "db", Aliases: []string{"postgres"}, Backends: []fsm.SiblingBackend{{Backend: db, AllPorts: true}}},
		fsm.Sibling{ID: "api", Backends: []fsm.SiblingBackend{{Backend: api, Declared: 8000}}})
	for _, c := range []struct {
		from sup.NodeName
		q    siblingRequest
		run  fsm.Backend
		want any // a port or a code
	}{
		{"n1", askFor("shop", "db", 5432), db, 5432},
		{"n1", askFor("shop", "Postgres", 9187), db, 9187},
		{"n1", askFor("shop", "api", 8000), api, 8001},
		{"n1", askFor("shop", "api", 22), api, sup.CodeNotRunning},
		{"n1", askFor("shop", "db", 8000), api, sup.CodeNotRunning},
		{"n3", askFor("shop", "db", 5432), db, sup.CodeForbidden},
		{"n3", askFor("blog", "db", 5432), db, sup.CodeNotRunning},
	} {
		var got any
		if _, b, err := table.admit(c.from, streamRequest{Sibling: &c.q, Run: idOf(&c.run)}); err == nil {
			got = b.Port
		} else {
			got = sup.Code(RefusalOf(err).Code)
		}
		if got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestNodeOfASiblingAdmitsOnlyClientsOfItsNetworks(t *testing.T) {
	db := backendOn("n2", "db", true)
	shop := fsm.Network{
		Supervisor: "shop", Clients: []fsm.Backend{{Node: "n1"}},
		Siblings: []fsm.Sibling{{ID: "db", Backends: []fsm.SiblingBackend{{Backend: db, AllPorts: true}}}},
		Joined:   map[sup.ChildID][]string{"db": {"back"}, "api.1": {"front", "back"}, "web": {"front"}},
	}
	table := newTable(&Config{Node: "n2", Services: fsm.Services{Networks: []fsm.Network{shop}}}, func(Listener) *account { return nil })
	for client, want := range map[sup.ChildID]bool{"api.1": true, "web": false, "unknown": false, "": false} {
		q := askFor("shop", "db", 5432)
		q.Client = client
		if _, _, err := table.admit("n1", streamRequest{Sibling: &q, Run: idOf(&db)}); (err == nil) != want {
			t.Errorf("connecting from %q to db: got the error %v, want success %t", client, err, want)
		}
	}
}

func TestNamesWithOneAddressLeadNowhere(t *testing.T) {
	seen := map[netip.Addr]string{}
	var first, second string
	for i := 0; first == ""; i++ {
		second = fmt.Sprint("db", i)
		addr := privatenet.AddressOf(second)
		first, seen[addr] = seen[addr], second
	}
	backends := []fsm.SiblingBackend{{Backend: backendOn("n2", "db", true), AllPorts: true}}
	table := namesTable(fsm.Sibling{ID: sup.ChildID(first), Backends: backends}, fsm.Sibling{ID: sup.ChildID(second)})
	if _, err := table.siblingPool(askFor("shop", second, 1)); err == nil || !strings.Contains(err.Error(), "same address") {
		t.Errorf("got %v", err)
	}
}
