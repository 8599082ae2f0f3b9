package rpc_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
)

// agentLease is the lineage of an agent whose lease lasts this long.
type agentLease struct {
	leaseHolder
	left time.Duration
}

func (a agentLease) LeaseLeft() time.Duration { return a.left }

// slowServer is a listener whose handshakes take delay longer, and that counts them.
type slowServer struct {
	*memory
	delay      atomic.Int64
	handshakes atomic.Int64
}

type slowConn struct {
	net.Conn
	wait func()
}

func (c slowConn) Read(b []byte) (int, error) {
	c.wait()
	return c.Conn.Read(b)
}

func (s *slowServer) Accept() (net.Conn, error) {
	c, err := s.memory.Accept()
	if err != nil {
		return nil, err
	}
	s.handshakes.Add(1)
	return slowConn{c, sync.OnceFunc(func() { time.Sleep(time.Duration(s.delay.Load())) })}, nil
}

const silentAddr = "silent:1"

// newSilentHost accepts connections and never answers.
func newSilentHost(t *testing.T) *memory {
	host := newMemory(silentAddr)
	t.Cleanup(func() { host.Close() })
	go func() {
		for {
			c, err := host.Accept()
			if err != nil {
				return
			}
			go func() { _, _ = io.Copy(io.Discard, c) }()
		}
	}()
	return host
}

// searchRig is an agent that dials the followers n1 and n2 like a search for the leader.
type searchRig struct {
	agent   *rpc.Port
	servers map[sup.NodeName]*slowServer
}

func newSearchRig(t *testing.T, lease, roundTrip time.Duration) *searchRig {
	r, ca, hosts := &searchRig{servers: map[sup.NodeName]*slowServer{}}, newCA(t), map[string]*memory{}
	hosts[silentAddr] = newSilentHost(t)
	for _, name := range []sup.NodeName{"n1", "n2"} {
		s := &slowServer{memory: newMemory(string(name) + ":1")}
		s.delay.Store(int64(roundTrip))
		r.servers[name], hosts[s.name] = s, s.memory
		p := open(t, rpc.Config{Node: name, Listener: s, TLS: issue(t, ca, name)})
		leads(p)
		p.OnSync(func(*rpc.SyncConn) {})
	}
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		time.Sleep(roundTrip)
		return dialIn(hosts)(ctx, network, addr)
	}
	r.agent = open(t, rpc.Config{Node: "a1", Listener: newMemory("a1:1"), Dial: dial, TLS: issue(t, ca, "a1")})
	r.agent.SetLineage(agentLease{left: lease})
	return r
}

// search dials each server four times a second, and returns how many handshakes it has begun with each.
func (r *searchRig) search(length time.Duration) (n1, n2 int64) {
	var dials sync.WaitGroup
	for range length / (250 * time.Millisecond) {
		for name, s := range r.servers {
			dials.Go(func() {
				if c, err := r.agent.DialSync(context.Background(), s.name, name); err == nil {
					c.Close()
				}
			})
		}
		time.Sleep(250 * time.Millisecond)
	}
	dials.Wait()
	return r.servers["n1"].handshakes.Swap(0), r.servers["n2"].handshakes.Swap(0)
}

func TestA10AgentWithoutALeaseSparesOnlyTheSlowServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSearchRig(t, 0, 0)
		r.servers["n1"].delay.Store(int64(300 * time.Millisecond))
		if slow, quick := r.search(time.Minute); slow < 10 || slow > 20 || quick != 240 {
			t.Errorf("in a minute, the agent made %d handshakes with the slow server and %d with the other; want 10 to 20, and 240", slow, quick)
		}

		r.servers["n1"].delay.Store(0)
		r.search(8*time.Second + 250*time.Millisecond)
		if recovered, _ := r.search(time.Second); recovered != 4 {
			t.Errorf("8 s after the server has recovered, the agent made %d handshakes in a second, want 4", recovered)
		}
	})
}

func TestA10BackoffLeavesOtherDialsAlone(t *testing.T) {
	for name, c := range map[string]struct{ lease, roundTrip, queue time.Duration }{
		"a node with a lease": {lease: time.Second, queue: 300 * time.Millisecond},
		"a slow network":      {roundTrip: 150 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newSearchRig(t, c.lease, c.roundTrip)
			r.servers["n1"].delay.Add(int64(c.queue))
			if got, _ := r.search(10 * time.Second); got != 40 {
				t.Errorf("%s made %d handshakes in 10 s, want 40", name, got)
			}
		})
	}
}

func TestA10SilentAddressDoesNotBlockAnotherOfTheSameServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSearchRig(t, 0, 0)
		var dials sync.WaitGroup
		dials.Go(func() {
			for range 40 {
				dials.Go(func() { _, _ = r.agent.DialSync(context.Background(), silentAddr, "n1") })
				time.Sleep(250 * time.Millisecond)
			}
		})
		if got, _ := r.search(10 * time.Second); got != 40 {
			t.Errorf("the agent made %d handshakes in 10 s at the address that works, want 40", got)
		}
		dials.Wait()
	})
}

func TestA10AgentKeepsDialingASuspendedServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSearchRig(t, 0, 0)
		for i := range 5 {
			if _, err := r.agent.DialSync(context.Background(), silentAddr, "n1"); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("dial %d: %v; want it to wait for the server until its deadline", i+1, err)
			}
		}
	})
}

func TestA10PauseOfAnEarlierOutageIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSearchRig(t, 0, 0)
		r.servers["n1"].delay.Store(int64(100 * time.Millisecond))
		r.search(time.Minute)
		time.Sleep(time.Hour)
		if got, _ := r.search(time.Second); got < 2 {
			t.Errorf("the agent made %d handshakes in the first second of a new outage, want at least 2", got)
		}
	})
}

func TestA10TunnelsAreDialedDuringAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSearchRig(t, 0, 0)
		n1 := r.servers["n1"]
		n1.delay.Store(int64(300 * time.Millisecond))
		r.search(time.Minute)
		for range 5 {
			_, _ = r.agent.DialTunnel(context.Background(), n1.name, "n1", "ticket")
		}
		if got := n1.handshakes.Load(); got != 5 {
			t.Errorf("5 tunnels led to %d handshakes", got)
		}
	})
}

// abandoningConn closes its sending side after its first write, as a client does whose dial has timed out.
type abandoningConn struct {
	*net.TCPConn
	abandoned func()
}

func (c abandoningConn) Write(b []byte) (int, error) {
	defer c.abandoned()
	defer c.CloseWrite()
	return c.TCPConn.Write(b)
}

func TestA10ServerSkipsTheHandshakeOfAClosedClient(t *testing.T) {
	paused, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c, err := net.Dial("tcp", paused.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(await.Timeout))
	resume := sync.OnceFunc(func() { open(t, rpc.Config{Node: "n1", Listener: paused, TLS: issue(t, newCA(t), "n1")}) })

	var answered bool
	client := tls.Client(abandoningConn{c.(*net.TCPConn), resume}, &tls.Config{
		InsecureSkipVerify: true,
		VerifyConnection: func(tls.ConnectionState) error {
			answered = true
			return nil
		},
	})
	if err := client.Handshake(); answered || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("Handshake() = %v, and the server sent its certificate: %t; want a prompt refusal without it", err, answered)
	}
}
