package testcluster

import (
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/rpc"
	"github.com/supnode/supnode/supervisor"
)

// A sender sees that its peer was killed before it writes, so that it retries the call elsewhere.
func TestKillIsSeenWithoutReading(t *testing.T) {
	n := newNetwork()
	t.Cleanup(n.close)
	open := func(name supervisor.NodeName) *rpc.Port {
		p, err := rpc.Open(rpc.Config{Node: name, Listener: n.listen(name), Dial: n.dialFrom(name), Logger: hclog.NewNullLogger()})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { p.Close() })
		return p
	}
	at, from := open("n1"), open("n2")
	at.OnMessages(func(*rpc.MessageConn) { <-t.Context().Done() })
	c, err := from.DialMessages(t.Context(), n.addr("n1"), "n1")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if c.Over() {
		t.Error("the stream is over before the kill")
	}
	n.disconnect("n1")
	if !c.Over() {
		t.Error("the stream is not over after the kill")
	}
}
