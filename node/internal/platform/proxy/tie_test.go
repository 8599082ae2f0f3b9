package proxy

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// The node never answers the dial, and then its control socket closes.
func TestCrashOfNodeFailsAWaitingConnectionAtOnce(t *testing.T) {
	t.Parallel()
	conn, far, err := socketPair()
	tie, farTie, tieErr := socketPair()
	if err := errors.Join(err, tieErr); err != nil {
		t.Fatal(err)
	}
	proxy := must(startEmbedded(far))
	defer proxy.wait()
	defer untie(tie)
	defer farTie.Close()
	socket := must(net.Listen("tcp", "127.0.0.1:0")).(*net.TCPListener)
	defer socket.Close()
	service := fsm.Service{Listen: "a", Nodes: []sup.NodeName{"n1"}, Backends: []fsm.Backend{backendOn("n1", "db", true)}}
	config := &Config{Node: "n1", Files: 1024, Services: fsm.Services{Ports: []fsm.Service{service}}}
	node, ctx := newControl(conn), t.Context()
	if err := errors.Join(node.send(ctx, message{Op: opTie}, farTie), node.send(ctx, message{Op: opConfigure, Config: config}, nil),
		node.send(ctx, message{Op: opListen, ID: 1, Listener: new(PortListener("a"))}, socket)); err != nil {
		t.Fatal(err)
	}
	client := dial(t, socket.Addr().String())
	for must(node.receive()).Op != opDial {
	}
	conn.Close()
	client.SetDeadline(time.Now().Add(connectTimeout / 2))
	if _, err := client.Read(make([]byte, 1)); err == nil || os.IsTimeout(err) {
		t.Errorf("the client got %v, want the end of its connection", err)
	}
}
