package proxy

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/supnode/supnode/internal/testenv/faultproxy"
	"github.com/supnode/supnode/test/await"
)

// echo is a node: it answers each line with its own name and that line. It resets the
// connection if the line is "reset".
func echo(t *testing.T, name string) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				for s := bufio.NewScanner(c); s.Scan(); {
					if s.Text() == "reset" {
						c.(*net.TCPConn).SetLinger(0)
						return
					}
					fmt.Fprintln(c, name, s.Text())
				}
			}()
		}
	}()
	return l.Addr().String()
}

func start(t *testing.T) (n *Net, addrs map[string]string) {
	t.Helper()
	return startFor(t, noPID)
}

func startFor(t *testing.T, pid func(string) int) (n *Net, addrs map[string]string) {
	t.Helper()
	t.Cleanup(func() { goleak.VerifyNone(t) })
	addrs = map[string]string{"a": echo(t, "a"), "b": echo(t, "b"), "c": echo(t, "c")}
	n, err := New(addrs, pid)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	return n, addrs
}

type conn struct {
	t *testing.T
	net.Conn
	*bufio.Reader
}

func (c conn) Read(b []byte) (int, error) { return c.Reader.Read(b) }

func dial(t *testing.T, addr string) conn {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return conn{t, c, bufio.NewReader(c)}
}

func (c conn) sendLine(line string) {
	c.t.Helper()
	if _, err := fmt.Fprintln(c, line); err != nil {
		c.t.Fatal(err)
	}
}

// expectLine waits for a line.
func (c conn) expectLine(want string) {
	c.t.Helper()
	c.SetReadDeadline(time.Now().Add(await.Timeout))
	got, err := c.ReadString('\n')
	if err != nil || strings.TrimSpace(got) != want {
		c.t.Fatalf("read %q, %v; want %q", got, err, want)
	}
}

// expectSilence checks that no data arrives for a while.
func (c conn) expectSilence() {
	c.t.Helper()
	c.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	b, err := c.Peek(1)
	var timeout net.Error
	if !errors.As(err, &timeout) || !timeout.Timeout() {
		c.t.Fatalf("read %q, %v; want no data", b, err)
	}
}

func TestLinksPassBothWays(t *testing.T) {
	n, _ := start(t)
	c := dial(t, n.Addr("a", "b"))
	c.sendLine("hello")
	c.expectLine("b hello")
	if n.Made("a", "b") != 1 || n.Made("b", "a") != 0 {
		t.Error("the connection is counted on the wrong link")
	}
	c.Conn.(*net.TCPConn).CloseWrite()
	c.SetReadDeadline(time.Now().Add(await.Timeout))
	if _, err := c.ReadByte(); err != io.EOF {
		t.Error("EOF was not forwarded:", err)
	}
}

func TestCutHoldsBytesAndKeepsThem(t *testing.T) {
	n, _ := start(t)
	c := dial(t, n.Addr("a", "b"))
	c.sendLine("one")
	c.expectLine("b one")
	n.Cut("a", "b")
	c.sendLine("two")
	c.sendLine("three")
	c.expectSilence()
	if err := n.Join(); err != nil {
		t.Fatal(err)
	}
	c.expectLine("b two")
	c.expectLine("b three")
}

func TestCutIsOneWayOnConnectionsOfBothEnds(t *testing.T) {
	n, _ := start(t)
	ab, ba := dial(t, n.Addr("a", "b")), dial(t, n.Addr("b", "a"))
	for _, c := range []conn{ab, ba} {
		c.sendLine("x")
	}
	ab.expectLine("b x")
	ba.expectLine("a x")
	n.Cut("b", "a") // what b sends: its answers on ab, its requests on ba
	ab.sendLine("y")
	ab.expectSilence()
	ba.sendLine("y")
	ba.expectSilence()
	if err := n.Join(); err != nil {
		t.Fatal(err)
	}
	ab.expectLine("b y")
	ba.expectLine("a y")
}

func TestIsolationSparesOthers(t *testing.T) {
	n, _ := start(t)
	bc := dial(t, n.Addr("b", "c"))
	n.Isolate("a")
	bc.sendLine("x")
	bc.expectLine("c x")
	for _, link := range [][2]string{{"a", "b"}, {"b", "a"}, {"a", "c"}, {"c", "a"}} {
		c := dial(t, n.Addr(link[0], link[1]))
		c.sendLine("x")
		c.expectSilence()
		if err := n.Join(); err != nil {
			t.Fatal(err)
		}
		c.expectLine(link[1] + " x")
		n.Isolate("a")
	}
}

func TestMuteAndDeafAreEachOneWay(t *testing.T) {
	for _, deaf := range []bool{false, true} {
		t.Run(fmt.Sprint("deaf ", deaf), func(t *testing.T) {
			n, _ := start(t)
			c := dial(t, n.Addr("a", "b"))
			c.sendLine("x")
			c.expectLine("b x")
			if deaf {
				n.Deafen("a")
			} else {
				n.Mute("a")
			}
			c.sendLine("y") // deaf: arrives, its answer is held; mute: is held itself
			c.expectSilence()
			toward := n.link("a", "b")
			var there, back bool
			toward.There.Set(func(f *faultproxy.Faults) { there = f.Held })
			toward.Back.Set(func(f *faultproxy.Faults) { back = f.Held })
			if there == deaf || back != deaf {
				t.Errorf("outbound held = %v, inbound held = %v", there, back)
			}
			if err := n.Join(); err != nil {
				t.Fatal(err)
			}
			c.expectLine("b y")
		})
	}
}

func TestDelayIsAddedAndKeepsOrder(t *testing.T) {
	n, _ := start(t)
	c := dial(t, n.Addr("a", "b"))
	c.sendLine("warm")
	c.expectLine("b warm")
	const d = 500 * time.Millisecond
	n.Delay("a", "b", d)
	began := time.Now()
	for i := range 20 {
		c.sendLine(fmt.Sprint(i))
	}
	for i := range 20 {
		c.expectLine(fmt.Sprint("b ", i))
	}
	if took := time.Since(began); took < d || took > 20*d {
		t.Errorf("twenty lines took %v, want the delay of %v once", took, d)
	}
}

func TestResetAndRefuse(t *testing.T) {
	n, _ := start(t)
	c := dial(t, n.Addr("a", "b"))
	c.sendLine("x")
	c.expectLine("b x")
	if err := n.Set("a", "b", faultproxy.Reset); err != nil {
		t.Fatal(err)
	}
	c.SetReadDeadline(time.Now().Add(await.Timeout))
	if _, err := c.ReadByte(); !errors.Is(err, syscall.ECONNRESET) {
		t.Error("the connection was not reset:", err)
	}
	fresh, err := net.Dial("tcp", n.Addr("a", "b")) // the reset may come before connect has returned
	if err == nil {
		defer fresh.Close()
		fresh.SetReadDeadline(time.Now().Add(await.Timeout))
		_, err = fresh.Read(make([]byte, 1))
	}
	if !errors.Is(err, syscall.ECONNRESET) {
		t.Error("a fresh connection was not reset:", err)
	}
	if err := n.Set("a", "b", faultproxy.Refuse); err != nil {
		t.Fatal(err)
	}
	if _, err := net.Dial("tcp", n.Addr("a", "b")); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Error("a fresh connection was not refused:", err)
	}
	if err := n.Join(); err != nil {
		t.Fatal(err)
	}
	again := dial(t, n.Addr("a", "b"))
	again.sendLine("back")
	again.expectLine("b back")
}

func TestCutDelaysPeerClose(t *testing.T) {
	n, _ := start(t)
	c := dial(t, n.Addr("a", "b"))
	c.sendLine("x")
	c.expectLine("b x")
	n.Deafen("a")
	c.sendLine("reset") // as when b is killed
	c.expectSilence()
	if err := n.Join(); err != nil {
		t.Fatal(err)
	}
	c.SetReadDeadline(time.Now().Add(await.Timeout))
	if _, err := c.ReadByte(); err == nil {
		t.Error("the connection is still open after the link was restored")
	} else if ne := net.Error(nil); errors.As(err, &ne) && ne.Timeout() {
		t.Error("the close was not forwarded")
	}
}

func noPID(string) int { return 0 }

func around(n *Net, pid func(string) int) ([]string, error) {
	n.pid = pid
	return n.Around()
}

// only returns a PID lookup that knows one node.
func only(node string, pid int) func(string) int {
	return func(n string) int {
		if n == node {
			return pid
		}
		return 0
	}
}

// A node whose PID changes between the two scans has just been restarted.
func TestSelfConnectionIsNotBypass(t *testing.T) {
	n, addrs := start(t)
	pid, end := foreign(t, addrs["b"])
	defer end()
	await.True(t, "the connection is seen", func() bool {
		looks := 0
		found, err := around(n, func(node string) int {
			if node != "b" {
				return 0
			}
			if looks++; looks == 1 {
				return 0
			}
			return pid
		})
		if err != nil || len(found) > 0 {
			t.Fatalf("a restarted node's connection to itself was reported as a bypass: %v %v", found, err)
		}
		return looks == 2 // the first one saw it
	})
}

func TestBypassIsDetected(t *testing.T) {
	n, addrs := start(t)
	through := dial(t, n.Addr("a", "b"))
	through.sendLine("x")
	through.expectLine("b x")
	if found, err := around(n, noPID); err != nil || len(found) != 0 {
		t.Fatalf("the proxy's own connections were reported as a bypass: %v %v", found, err)
	}
	// This test process is the proxy's, so a connection of its own cannot show as foreign; a child's can.
	pid, end := foreign(t, addrs["b"])
	defer end()
	await.True(t, "the bypass is detected", func() bool {
		found, err := around(n, only("a", pid))
		if err != nil {
			t.Fatal(err)
		}
		return len(found) == 1 && strings.Contains(found[0], "to b's own port")
	})
	if found, err := around(n, only("b", pid)); err != nil || len(found) > 0 {
		t.Errorf("a node's connection to itself was reported as a bypass: %v %v", found, err)
	}
}

func TestForeignLinkUseIsDetected(t *testing.T) {
	n, _ := start(t)
	pid, end := foreign(t, n.Addr("c", "b"))
	defer end()
	await.True(t, "the use is seen", func() bool {
		found, err := around(n, only("a", pid))
		if err != nil {
			t.Fatal(err)
		}
		return len(found) == 1 && strings.Contains(found[0], "over the link from c to b")
	})
	if found, err := around(n, only("c", pid)); err != nil || len(found) > 0 {
		t.Errorf("a node's use of its own link was reported as a bypass: %v %v", found, err)
	}
}

func TestAnyCutBlocksUnknownCallers(t *testing.T) {
	n, _ := start(t)
	c := dial(t, n.Addr(Anyone, "b"))
	c.sendLine("x")
	c.expectLine("b x")
	n.Cut("a", "c")
	c.sendLine("y")
	c.expectSilence()
	if err := n.Join(); err != nil {
		t.Fatal(err)
	}
	c.expectLine("b y")
}

func TestSharedLinkAppliesCallerCuts(t *testing.T) {
	n, _ := startFor(t, only("a", os.Getpid()))
	toB, toA := dial(t, n.Addr(Anyone, "b")), dial(t, n.Addr(Anyone, "a"))
	toB.sendLine("x")
	toB.expectLine("b x")
	n.Isolate("c")
	toB.sendLine("y")
	toB.expectLine("b y")
	n.Cut("a", "b")
	toB.sendLine("z")
	toB.expectSilence()
	toA.sendLine("x")
	toA.expectLine("a x")
}
