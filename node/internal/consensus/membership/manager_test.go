package membership

import (
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node/internal/consensus/replica"
	"github.com/supnode/supnode/node/internal/peers"
	sup "github.com/supnode/supnode/supervisor"
)

// A new server may be asked to lead immediately, and needs votes from servers that its config file
// does not list.
func TestNewServerFindsOthersInState(t *testing.T) {
	t.Parallel()
	f := fsm.Options{}.NewFSM(hclog.NewNullLogger(), func(err error) { t.Error(err) })
	b, err := fsm.Encode(fsm.Entry{Commands: []fsm.Command{{Register: &fsm.Register{Node: "n2", ID: "2", Addr: "10.0.0.2:7101", Level: format.Version}}}}, 1)
	if err != nil {
		t.Fatal(err)
	}
	f.ApplyBatch([]*raft.Log{{Index: 1, Term: 1, Type: raft.LogCommand, Data: b}})
	book := peers.NewBook([]peers.Server{{Name: "n1", Addr: "10.0.0.1:7101"}}, nil)
	m := &Manager{peers: peers.NewClient("a1/disk", nil, book, fsm.Lease{}), replica: &replica.Replica{FSM: f}}
	for server, want := range map[raft.ServerAddress][]string{"n1": {"10.0.0.1:7101"}, "n2": {"10.0.0.2:7101"}, "n3": nil} {
		if got := m.resolve(server); !slices.Equal(got, want) {
			t.Errorf("%s is at %q, want %q", server, got, want)
		}
	}
}

// A membership change is retried if its response is lost. Finding it already applied is not an error.
func TestRepeatedMembershipChange(t *testing.T) {
	t.Parallel()
	gone, has := &sup.Problem{Code: sup.CodeNodeNotFound}, &sup.Problem{Code: sup.CodeNodeInUse}
	for _, c := range []struct {
		change Change
		err    error
		want   bool
	}{
		{Change{Remove: "n2"}, gone, true}, {Change{Remove: "n2"}, has, false},
		{Change{Replace: "n2"}, has, true}, {Change{Replace: "n2"}, gone, false},
		{Change{Add: "n2"}, has, false}, {Change{Remove: "n2"}, nil, false},
	} {
		if is := c.change.AlreadyApplied(c.err); is != c.want {
			t.Errorf("%+v, %v: %t", c.change, c.err, is)
		}
	}
}
