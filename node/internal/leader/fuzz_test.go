package leader

import (
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// No agent input crashes the leader, corrupts the state or costs another agent its lease.
func FuzzWhatAnAgentSays(f *testing.F) {
	s, k, inc := sup.Session{Gen: 1, Seq: 2}, key("pool", "b"), sup.Incarnation{Gen: 1, Index: 8}
	for _, said := range []lease.FromAgent{
		{Hello: &lease.Hello{Node: "n2", ID: "id-n2", Gen: 1, Session: s, Holding: []lease.Held{{Key: k, Inc: inc, Running: true}}, Settings: settings}},
		{Hello: &lease.Hello{Node: "n3", ID: "other", Gen: 9}, Renew: &lease.Renew{Session: s, Seq: 1 << 60, Left: -1}},
		{Register: &fsm.Register{Node: "n2", ID: "id-n2", Replaces: s, Nonce: 8, Addr: "127.0.0.1:7102", Behaviors: []string{"job"}, Tags: []fsm.Tag{{Key: "a", Value: "b"}}}},
		{Reports: []fsm.Report{{Key: k, Inc: inc, Kind: fsm.ReportRunning}, {Key: k, Inc: inc, Kind: fsm.ReportEnded, Reason: sup.ExitError, Detail: "x"}}},
		{Goodbye: &lease.Goodbye{Session: s}},
		{Goodbye: &lease.Goodbye{Session: s, Done: true, Why: "x"}},
	} {
		b, err := rpc.Encode(said)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, said []byte) {
		var frame lease.FromAgent
		if rpc.Decode(said, &frame) != nil {
			return
		}
		w := newWorld(t)
		w.lead()
		w.join("n1")
		w.join("n2")
		w.ask(start("pool", sup.RoundRobin, "a", "b"))
		w.settle()
		w.running()
		w.from("n2", frame)
		w.run(second)
		w.seen()
		w.renew("n1", second)
		w.run(second)
		if len(w.grants(w.seen(), "n1")) == 0 {
			t.Error("another node has lost its lease")
		}
	})
}
