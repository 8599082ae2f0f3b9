//go:build linux

package guardian

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/sockdiag"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

// serve starts a server that overwrites its environment and greets clients with its child ID.
// SIGUSR1 closes its listener. setup is Perl code that runs before bind.
func (r *rig) serve(host string, port int, setup string) agent.Spawn {
	r.t.Helper()
	s := r.perl(Program{Ready: &sup.Ready{Notify: true}}, fmt.Sprintf(`
		$name = $ENV{SUPNODE_CHILD}; $0 = "server"; $SIG{PIPE} = "IGNORE"; $SIG{USR1} = sub { close L };
		($err, $at) = Socket::getaddrinfo("%s", %d);
		socket L, $at->{family}, SOCK_STREAM, 0; setsockopt L, SOL_SOCKET, SO_REUSEADDR, 1;
		%s;
		bind L, $at->{addr} or die $!; listen L, 1024; notify("READY=1");
		while (accept C, L) { print C $name; close C } sleep`, host, port, setup))
	r.waitStarted(s)
	return s
}

func (r *rig) greet(s agent.Spawn, port int) error {
	conn, err := r.Dial(r.t.Context(), s.Key, s.Inc, port)
	if err != nil {
		return err
	}
	defer conn.Close()
	if text, err := io.ReadAll(conn); string(text) != string(s.Key.Child) {
		return fmt.Errorf("dialed %s, reached %q (%v)", s.Key, text, err)
	}
	return nil
}

func TestDialReachesOnlyTheCommand(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	r, port := newRig(t), machine.Base(1)+1
	server := r.serve("0.0.0.0", port, "")
	other := spawnOf(r.session, "other", r.index, Program{Command: "/bin/sleep", Args: []string{"1000"}})
	r.Spawn(other)
	r.waitStarted(other)
	if _, err := r.Dial(t.Context(), other.Key, other.Inc, port); err == nil {
		t.Error("reached another command's port")
	}
	if err := r.greet(server, port); err != nil {
		t.Fatal(err)
	}
	r.Signal(server.Key, server.Inc, unix.SIGUSR1)
	await.Nil(t, "the port is free", func() error {
		foreign, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if err == nil {
			t.Cleanup(func() { foreign.Close() })
		}
		return err
	})
	if _, err := r.Dial(t.Context(), server.Key, server.Inc, port); err == nil {
		t.Error("a cached route led to a foreign listener")
	}
}

func TestDialReachesEveryKindOfListener(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r, port := newRig(t), machine.Base(1)+1
	kinds := [][2]string{
		{"127.0.0.2", ""},
		{"0.0.0.0", `setsockopt L, SOL_SOCKET, 25, "lo"`}, // SO_BINDTODEVICE
		{"127.0.0.1", "if (fork) { close L; sleep } exit if fork; setsid; setuid(65534)"},
	}
	if hasIPv6() {
		kinds = append(kinds, [][2]string{
			{"::", ""}, {"::1", ""}, {"::ffff:127.0.0.1", ""},
			{"::", "setsockopt L, Socket::IPPROTO_IPV6, Socket::IPV6_V6ONLY, 1"},
		}...)
	}
	for _, kind := range kinds {
		s := r.serve(kind[0], port, kind[1])
		if err := r.greet(s, port); err != nil {
			t.Errorf("greeting the listener %q returned %v, want no error", kind, err)
		}
		fast, _ := sockdiag.Listeners(port)
		slow, _ := sockdiag.ProcListeners(port)
		if len(fast) != 1 || !slices.Equal(slow, []sockdiag.Listener{{Addr: fast[0].Addr, Inode: fast[0].Inode, UID: fast[0].UID}}) {
			t.Errorf("%q: sock_diag lists %v, /proc lists %v", kind, fast, slow)
		}
		r.Kill(agent.Kill{Key: s.Key, Inc: s.Inc})
		r.waitEnd(s)
	}
}

func hasIPv6() bool {
	l, err := net.Listen("tcp", "[::1]:0")
	if err == nil {
		l.Close()
	}
	return err == nil
}

func needSockDiag(t *testing.T) {
	t.Helper()
	if _, err := sockdiag.Query(unix.NLM_F_DUMP, netip.MustParseAddrPort("0.0.0.0:1"), netip.AddrPort{}, 0); err != nil {
		t.Skip("needs sock_diag(7): ", err)
	}
}

func TestDialSelectsAmongReusePortListeners(t *testing.T) {
	if ranInParallel(t) {
		return
	}
	needSockDiag(t)
	r, port := newRig(t), machine.Base(1)+1
	const reuse = "setsockopt L, SOL_SOCKET, SO_REUSEPORT, 1"
	servers := []agent.Spawn{r.serve("0.0.0.0", port, reuse), r.serve("0.0.0.0", port, reuse)}
	for i := range 40 {
		if err := r.greet(servers[i%2], port); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDialBurstDoesNotScanProc(t *testing.T) {
	needSockDiag(t)
	r, port := newRig(t), machine.Base(1)+1
	s := r.serve("127.0.0.1", port, "")
	if err := r.greet(s, port); err != nil {
		t.Fatal(err)
	}
	r.scanLock <- struct{}{} // any further scan would block
	var clients sync.WaitGroup
	for range 500 {
		clients.Go(func() {
			if err := r.greet(s, port); err != nil {
				t.Error(err)
			}
		})
	}
	clients.Wait()
}

func TestStopDrainsConnections(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	r, port := newRig(t), machine.Base(1)+1
	s := r.serve("127.0.0.1", port, "")
	conn, err := r.Dial(t.Context(), s.Key, s.Inc, port)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	began := time.Now()
	stopIn(r, time.Minute)(s)
	if r.greet(s, port) == nil {
		t.Error("connected to a stopping command")
	}
	if e := r.waitEnd(s); e.Reason != sup.ExitShutdown || time.Since(began) < maxDrain {
		t.Errorf("after %v: %+v", time.Since(began), e)
	}
}

func TestStopWaitsForRequestsButNotForOtherConnections(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	if ranInParallel(t) {
		return
	}
	r, port := newRig(t), machine.Base(1)+1
	s := r.serve("127.0.0.1", port, "")
	dial := func() *trackedConn {
		conn, err := r.Dial(t.Context(), s.Key, s.Inc, port)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn.(*trackedConn)
	}
	dial()
	_, release := dial().DetachForRequests()
	began, wait := time.Now(), maxDrain*3/2
	stopIn(r, time.Hour)(s)
	defer time.AfterFunc(wait, release).Stop()
	if e := r.waitEnd(s); e.Reason != sup.ExitShutdown || time.Since(began) < wait {
		t.Errorf("after %v: %+v", time.Since(began), e)
	}
}

func TestDrainFollowsTheStopTimeout(t *testing.T) {
	const s = int64(time.Second)
	for _, x := range []struct {
		timeout            int64
		requests           int
		leaving            bool
		signalAt, killedAt int64
	}{
		{5 * s, 1, false, 25 * s, 30 * s},
		{5 * s, 0, false, s, 5 * s},
		{5 * s, 1, true, 5 * s * 3 / 4, 5 * s},
		{4 * s, 1, false, 3 * s, 4 * s},
		{300 * s, 1, false, 295 * s, 300 * s},
		{-1, 1, false, 25 * s, never},
	} {
		r, c := &Runner{nodeLeaving: x.leaving}, &task{drain: drainState{conns: 1, requests: x.requests}}
		c.spawn.ShutdownTimeout = x.timeout
		r.scheduleStop(c, 0, x.timeout)
		r.scheduleStop(c, s, x.timeout) // a repeated order postpones nothing
		if c.drain.deadline() != x.signalAt || c.stop.deadline != x.killedAt {
			t.Errorf("%+v: the signal is due at %d, and the kill at %d", x, c.drain.deadline(), c.stop.deadline)
		}
	}
}

func BenchmarkListenerCheck(b *testing.B) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	to := netip.MustParseAddrPort(l.Addr().String())
	all, _ := sockdiag.Listeners(int(to.Port()))
	r := route{to: to, sockets: sockdiag.Acceptors(to.Addr(), all)}
	for b.Loop() {
		if !r.accepts(netip.AddrPort{}) {
			b.Fatal("listener not found")
		}
	}
}
