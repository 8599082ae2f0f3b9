package privatenet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/test/machine"
)

var container = netip.MustParseAddr("10.88.0.2")

// enterNetwork moves the test's goroutine into a new network like that of a container with the sibling db.
func enterNetwork(t *testing.T) (Dir, inplace.Socket) { return enterNetworkOf(t, Container{}) }

func enterNetworkOf(t *testing.T, c Container) (Dir, inplace.Socket) {
	c.Addr, c.Names, c.Siblings = container, []string{"web"}, []string{"db"}
	runtime.LockOSThread() // the thread ends with the test
	if err := errors.Join(Check(), unix.Unshare(unix.CLONE_NEWNET)); err != nil {
		t.Skip("needs root, and nftables or iptables:", err)
	}
	if out, err := exec.Command("sh", "-ec", `ip link add eth0 type veth peer name peer; ip addr add 10.88.0.2/16 dev eth0
		for link in lo eth0 peer; do ip link set dev $link up; done; ip route add default via 10.88.0.1
		echo 1 > /proc/sys/net/ipv4/conf/all/rp_filter`).CombinedOutput(); err != nil {
		t.Skipf("needs ip and veth devices: %v: %s", err, out)
	}
	dir := Dir(t.TempDir())
	socket, err := dir.SetUp(t.Context(), c)
	check(t, err)
	t.Cleanup(func() { socket.Close() })
	return dir, socket
}

// A host may lack nft, or the kernel's modules for iptables.
func TestEitherProgramInstallsTheRules(t *testing.T) {
	for name, programs := range map[string][]string{"nft": {"nft"}, "iptables": {"iptables-restore", "ip6tables-restore"}} {
		t.Run(name, func(t *testing.T) {
			machine.NeedPrograms(t, append(programs, "sh", "ip")...)
			bin := t.TempDir()
			for _, program := range append(programs, "sh", "ip") {
				path, _ := exec.LookPath(program)
				check(t, os.Symlink(path, filepath.Join(bin, program)))
			}
			t.Setenv("PATH", bin)
			t.Run("resolver", TestResolverAnswersSiblingsAndForwardsOtherNames)
			t.Run("clients", TestContainerSeesTheAddressOfItsClient)
			t.Run("siblings", testSiblingsAreRedirected)
			t.Run("bridge", testBridgeCannotConnect)
			t.Run("internal", testInternalContainerReachesOnlySiblings)
		})
	}
}

func testSiblingsAreRedirected(t *testing.T) {
	_, socket := enterNetwork(t)
	db := netip.AddrPortFrom(AddressOf("db"), 5432)
	client, err := net.DialTimeout("tcp", db.String(), time.Minute)
	check(t, err)
	defer client.Close()
	accepted, err := socket.(*net.TCPListener).AcceptTCP()
	check(t, err)
	defer accepted.Close()
	if got, err := Destination(accepted); got != db {
		t.Errorf("Destination() = %v, %v, want %v", got, err, db)
	}
}

func testInternalContainerReachesOnlySiblings(t *testing.T) {
	dir, _ := enterNetworkOf(t, Container{IsInternal: true})
	check(t, RouteReplies())
	own, err := net.Listen("tcp4", ":80")
	check(t, err)
	defer own.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for to, want := range map[netip.Addr]error{AddressOf("db"): nil, netip.MustParseAddr("10.88.0.1"): unix.ECONNREFUSED} {
		conn, err := Dial(ctx, netip.AddrPortFrom(to, 80))
		if !errors.Is(err, want) {
			t.Errorf("connecting to %s: got %v, want %v", to, err, want)
		} else if err == nil {
			conn.Close()
		}
	}
	visitor, err := Dial(WithClient(ctx, netip.MustParseAddr("203.0.113.2")), netip.AddrPortFrom(container, 80))
	check(t, err)
	visitor.Close()
	reply, _ := answerLocally(dir.Hosts(), new(dns.Msg).SetQuestion("other.test.", dns.TypeA))
	if reply == nil || reply.Rcode != dns.RcodeNameError {
		t.Errorf("the resolver answers %v for a foreign name, want NXDOMAIN without forwarding", reply)
	}
}

func TestQueriesGoToTheContainersNameServers(t *testing.T) {
	dir, _ := enterNetworkOf(t, Container{NameServers: []string{"192.0.2.53", "2001:db8::53"}})
	reply, servers := answerLocally(dir.Hosts(), new(dns.Msg).SetQuestion("other.test.", dns.TypeA))
	if got, want := strings.Join(servers, " "), "192.0.2.53:53 [2001:db8::53]:53"; reply != nil || got != want {
		t.Errorf("answerLocally() = %v, %s, want no reply and %s", reply, got, want)
	}
}

func testBridgeCannotConnect(t *testing.T) {
	runtime.LockOSThread() // the thread ends with the test
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Skip("needs root:", err)
	}
	bridge, err := os.Open("/proc/thread-self/ns/net")
	check(t, err)
	defer bridge.Close()
	ip := func(script string) {
		if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", script, err, out)
		}
	}
	enterNetwork(t)
	inside, err := net.Listen("tcp4", ":80")
	check(t, err)
	defer inside.Close()
	own, err := os.Open("/proc/thread-self/ns/net")
	check(t, err)
	defer own.Close()
	ip(fmt.Sprintf("ip link set dev peer netns /proc/%d/fd/%d", os.Getpid(), bridge.Fd()))
	check(t, unix.Setns(int(bridge.Fd()), unix.CLONE_NEWNET))
	ip("ip addr add 10.88.0.1/16 dev peer; ip link set dev peer up")
	outside, err := net.Listen("tcp4", ":80")
	check(t, err)
	defer outside.Close()

	check(t, unix.Setns(int(own.Fd()), unix.CLONE_NEWNET))
	outgoing, err := net.DialTimeout("tcp", "10.88.0.1:80", time.Minute)
	check(t, err)
	outgoing.Close()
	check(t, unix.Setns(int(bridge.Fd()), unix.CLONE_NEWNET))
	if incoming, err := net.DialTimeout("tcp", "10.88.0.2:80", 100*time.Millisecond); err == nil {
		incoming.Close()
		t.Error("a connection from the bridge reached the container")
	}
}

func TestContainerSeesTheAddressOfItsClient(t *testing.T) {
	enterNetwork(t)
	check(t, RouteReplies())
	check(t, RouteReplies()) // again, as after a restart in place
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, c := range []struct{ network, listen, client, want string }{
		{"tcp4", ":80", "203.0.113.2", "203.0.113.2/32"},
		{"tcp", ":80", "::ffff:203.0.113.2", "203.0.113.2/32"},
		{"tcp4", "10.88.0.2:80", "10.88.0.7", "10.88.0.7/32"},
		{"tcp", ":80", "127.0.0.1", "10.88.0.2/32"},
		{"tcp", ":80", "::1", "10.88.0.2/32"},
		{"tcp4", ":80", "2001:db8::2", "248.0.0.0/6"},
		{"tcp4", "127.0.0.1:80", "203.0.113.2", ""},
		{"tcp6", "[::1]:80", "2001:db8::2", ""},
		{"tcp6", ":80", "2001:db8::2", "2001:db8::2/128"},
	} {
		l, err := net.Listen(c.network, c.listen)
		if err != nil && c.network == "tcp6" {
			t.Skip("needs IPv6:", err)
		}
		check(t, err)
		conn, err := Dial(WithClient(ctx, netip.MustParseAddr(c.client)), netip.AddrPortFrom(container, 80))
		if c.want == "" && !errors.Is(err, unix.ECONNREFUSED) || c.want != "" && err != nil {
			t.Fatalf("%+v: got %v", c, err)
		} else if err == nil {
			server, err := l.Accept()
			check(t, err)
			fmt.Fprintln(server, server.RemoteAddr().(*net.TCPAddr).IP)
			server.Close()
			var seen string
			check(t, conn.SetDeadline(time.Now().Add(time.Minute)))
			if _, err := fmt.Fscan(conn, &seen); err != nil || !netip.MustParsePrefix(c.want).Contains(netip.MustParseAddr(seen)) {
				t.Errorf("%+v: the server saw %q: %v", c, seen, err)
			}
			conn.Close()
		}
		l.Close()
	}
}

func TestGateDecidesBeforeTheHandshake(t *testing.T) {
	_, socket := enterNetwork(t)
	db := func(port uint16) netip.AddrPort { return netip.AddrPortFrom(AddressOf("db"), port) }
	dial := func(port uint16, timeout time.Duration) error {
		conn, err := net.DialTimeout("tcp", db(port).String(), timeout)
		if err == nil {
			conn.Close()
		}
		return err
	}
	const open, closed, undecided = 1, 2, 3
	for proxy := range 2 { // the second proxy takes over
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		result := make(chan error, 1)
		gate, err := OpenGate(socket)
		check(t, err)
		go func() {
			result <- ServeGate(ctx, gate, func(to netip.AddrPort) bool {
				if to == db(undecided) {
					<-ctx.Done()
				}
				return to != db(closed)
			})
		}()
		inplace.Await(ctx, gateServed)
		if proxy == 0 {
			check(t, InstallGate(ctx))
		}
		if dial(undecided, 50*time.Millisecond) == nil {
			t.Error("a connection succeeded before the decision")
		}
		check(t, dial(open, time.Minute))
		if err := dial(closed, time.Minute); !errors.Is(err, unix.ECONNREFUSED) {
			t.Errorf("got %v, want a refusal", err)
		}
		stop()
		check(t, <-result)
		check(t, dial(closed, time.Minute)) // it waits for the next proxy
	}
}

func TestResolverAnswersSiblingsAndForwardsOtherNames(t *testing.T) {
	var tasks sync.WaitGroup
	t.Cleanup(tasks.Wait)
	upstream := func(rcode int) string {
		conn, err := net.ListenPacket("udp", "127.0.0.1:0")
		check(t, err)
		t.Cleanup(func() { conn.Close() })
		tasks.Go(func() {
			dns.ActivateAndServe(nil, conn, dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) { w.WriteMsg(new(dns.Msg).SetRcode(q, rcode)) }))
		})
		return conn.LocalAddr().String()
	}
	servers := []string{upstream(dns.RcodeRefused), upstream(dns.RcodeNameError)}
	dir, _ := enterNetwork(t)
	udpFile, tcpFile, err := ListenDNS()
	check(t, err)
	udp, udpErr := net.FilePacketConn(udpFile)
	tcp, tcpErr := net.FileListener(tcpFile)
	check(t, errors.Join(udpErr, tcpErr, udpFile.Close(), tcpFile.Close()))
	r := NewResolver(func() []string { return servers }, maxSockets)
	tasks.Go(func() { r.ServeUDP(t.Context(), t.Context(), udp, dir.Hosts()) })
	tasks.Go(func() { r.ServeTCP(t.Context(), t.Context(), tcp, dir.Hosts()) })
	own, err := net.ListenPacket("udp", ":53") // the container's own name server
	check(t, err)
	defer own.Close()
	check(t, dir.AddHosts([]string{"later_one"}))
	for question, want := range map[string]string{
		"udp A db.":                   "NOERROR " + AddressOf("db").String(),
		"tcp A DB.":                   "NOERROR " + AddressOf("db").String(),
		"udp A later_one.":            "NOERROR " + AddressOf("later_one").String(),
		"udp A host.docker.internal.": "NOERROR 10.88.0.1",
		"udp AAAA db.":                "NOERROR",
		"udp A other.test.":           "NXDOMAIN",
	} {
		q := strings.Fields(question)
		client := dns.Client{Net: q[0], Timeout: time.Minute}
		reply, _, err := client.Exchange(new(dns.Msg).SetQuestion(q[2], dns.StringToType[q[1]]), "127.0.0.11:53")
		check(t, err)
		got := dns.RcodeToString[reply.Rcode]
		for _, record := range reply.Answer {
			got += " " + dns.Field(record, 1)
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", question, got, want)
		}
	}
}

func FuzzParseQueued(f *testing.F) {
	f.Add([]byte{4: 28, 6: packetPayload, 8: 0x4f, 31: 0})
	f.Fuzz(func(t *testing.T, message []byte) {
		if _, packet := parseQueued(message); !packet.to.Addr().Is4() {
			t.Errorf("got %v", packet)
		}
	})
}
