package node

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node/internal/consensus/election"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Any request body is either rejected or safe to inspect and encode for the log.
func FuzzTheBodiesOfCalls(f *testing.F) {
	spec := sup.Spec{Name: "pool", Children: []sup.ChildSpec{{ID: "a", Behavior: "exec"}}}
	for _, v := range []any{
		request.Envelope{Command: fsm.Command{Request: &fsm.Request{Key: "k"}, StartSupervisor: &fsm.StartSupervisor{Spec: spec}}},
		request.Envelope{Command: fsm.Command{Request: &fsm.Request{Key: "k"}, ApplyManifest: &fsm.ApplyManifest{Spec: spec}}, Committed: true},
		request.Envelope{Command: fsm.Command{Request: &fsm.Request{Key: "k"}, StartChild: &fsm.StartChild{Supervisor: "pool"}}},
		request.Envelope{Command: fsm.Command{Request: &fsm.Request{Key: "k"}, StartSupervisor: &fsm.StartSupervisor{}}},
		backend.Query{Kind: backend.QueryChildren, Supervisor: "pool", Limit: -1, After: "\x00"},
		backend.Query{Kind: backend.QueryChanges},
		backend.Query{Kind: backend.QueryChanges, Manifest: &spec},
	} {
		b, err := rpc.Encode(v)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
		f.Add(b[:len(b)/2])
	}
	state := fsm.New()
	n := &server{election: &election.Manager{}, node: &Node{cfg: Config{Name: "n1"}}}
	f.Fuzz(func(t *testing.T, body []byte) {
		var req request.Envelope
		if rpc.Decode(body, &req) == nil && req.Command.Request != nil && request.IsClientCommand(req.Command) {
			if cmd, err := request.Prepare(req.Command); err == nil {
				if _, err := fsm.Encode(fsm.Entry{Commands: []fsm.Command{cmd}}, 1); err != nil {
					t.Errorf("%+v was accepted but cannot be encoded: %v", cmd, err)
				}
			}
		}
		var q backend.Query
		if rpc.Decode(body, &q) == nil {
			_, _ = n.query(state, q, "n1")
		}
	})
}
