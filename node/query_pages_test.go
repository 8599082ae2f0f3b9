package node

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

// Large lists are returned in pages of bounded size, with each item exactly once.
func TestPagesAreBoundedInBytes(t *testing.T) {
	t.Parallel()
	s := fsm.Options{ShareSpecs: true}.New()
	apply := func(c fsm.Command) {
		t.Helper()
		if r := s.Apply(s.Index()+1, fsm.Entry{Commands: []fsm.Command{c}}).Results[0]; r.Status == fsm.Refused {
			t.Fatal(r.Problem)
		}
	}
	large := json.RawMessage(`"` + strings.Repeat("x", 200<<10) + `"`)
	pool := sup.Spec{Name: "pool"}
	for i := range 20 {
		pool.Children = append(pool.Children, sup.ChildSpec{ID: sup.ChildID(fmt.Sprint("w", i)), Behavior: "job", Args: []json.RawMessage{large}})
		if i%2 == 0 {
			pool.Children[i].ReplicaOf = "even"
		}
	}
	apply(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: pool.WithDefaults()}})
	tree := sup.Spec{Name: "tree"}
	for i := range 20 { // they come from one entry
		tree.Children = append(tree.Children, sup.ChildSpec{ID: sup.ChildID(fmt.Sprint("s", i)), Supervisor: &sup.Spec{
			Strategy: sup.SimpleOneForOne, ChildTemplate: &sup.ChildSpec{Behavior: "job", Args: []json.RawMessage{large}}}})
	}
	apply(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: tree.WithDefaults()}})

	n := &server{node: &Node{}}
	for _, c := range []struct {
		q    backend.Query
		want int
	}{
		{backend.Query{Kind: backend.QueryChildren, Supervisor: "pool"}, 20},
		{backend.Query{Kind: backend.QueryChildren, Supervisor: "pool", ReplicaOf: "even"}, 10},
		{backend.Query{Kind: backend.QueryChildren, Supervisor: "pool", ReplicaOf: "even", Limit: 1}, 10},
		{backend.Query{Kind: backend.QueryChildren, Supervisor: "pool", ReplicaOf: "none"}, 0},
		{backend.Query{Kind: backend.QueryChildren}, 40},
		{backend.Query{Kind: backend.QueryChildren, Limit: 1}, 40},
		{backend.Query{Kind: backend.QueryChildren, Limit: 20}, 40},
		{backend.Query{Kind: backend.QuerySupervisors}, 22},
	} {
		seen := map[string]bool{}
		q, kind, want := c.q, c.q.Kind, c.want
		for pages := 0; ; pages++ {
			a, err := n.query(s, q, "")
			if err != nil || pages > want {
				t.Fatal(kind, pages, err)
			}
			for _, c := range a.Children {
				if seen[string(c.ID)] {
					t.Errorf("%s is listed twice", c.ID)
				}
				seen[string(c.ID)] = true
			}
			for _, i := range a.Supervisors {
				seen[string(i.Name)] = true
			}
			b, err := json.Marshal(a)
			if err != nil {
				t.Fatal(err)
			}
			if most := backend.MaxPageBytes + len(large) + 32<<10; len(b) > most {
				t.Errorf("%s: a page of %d bytes, more than %d", kind, len(b), most)
			}
			if q.After = a.Next; a.Next == "" {
				break
			}
		}
		if len(seen) != want {
			t.Errorf("%s: %d of %d are listed", kind, len(seen), want)
		}
	}
	for _, q := range []backend.Query{{Kind: backend.QuerySupervisors, After: "x"}, {Kind: backend.QueryChildren, After: "x"}, {Kind: backend.QueryChildren, After: "1.0-x"}} {
		if _, err := n.query(s, q, ""); err == nil {
			t.Errorf("%s: %q was accepted as a cursor", q.Kind, q.After)
		}
	}
}
