package rpc_test

import (
	"context"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/rpc"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

func TestP2_RefusedIsProof(t *testing.T) {
	prober, addr := open(t, rpc.Config{Node: "n2"}), machine.Addr()
	began := time.Now()
	if !prober.Probe(t.Context(), addr) {
		t.Error("nothing listens, and the probe does not say so")
	}
	if d := time.Since(began); d > machine.Bound(time.Second, 10*time.Second) {
		t.Errorf("it took %v", d)
	}
}

// TestP2_NothingElseIsProof: a backlog that accepts, a live node, a reset and an address that does not answer.
func TestP2_NothingElseIsProof(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0") // the backlog accepts, but nothing answers: a stopped process
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	live := open(t, rpc.Config{Node: "n1", HandshakeTimeout: 50 * time.Millisecond})
	resets, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := resets.Accept()
			if err != nil {
				return
			}
			c.(*net.TCPConn).SetLinger(0)
			c.Close()
		}
	}()
	defer func() { resets.Close(); <-done }()
	for name, addr := range map[string]string{
		"silent": silent.Addr().String(), "live": live.Addr().String(), "resets": resets.Addr().String(),
		"bad address": "127.0.0.1", "no such name": "n1.invalid:1",
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		if live.Probe(ctx, addr) {
			t.Errorf("%s: taken as a proof of death", name)
		}
		cancel()
	}
}

// TestP2_ProbeDoesNotWarn: probes cause no warnings on the probed node.
func TestP2_ProbeDoesNotWarn(t *testing.T) {
	t.Parallel()
	var log lines
	for _, files := range []*rpc.TLSFiles{nil, issue(t, newCA(t), "n1")} {
		p := open(t, rpc.Config{Node: "n1", HandshakeTimeout: 50 * time.Millisecond, Logger: log.logger(), TLS: files})
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		p.Probe(ctx, p.Addr().String())
		cancel()
		p.Close()
	}
	if log.String() != "" {
		t.Errorf("logged:\n%s", &log)
	}
}

// TestP0_ProbeHoldsUntilLastListenerCloses: the port is closed, a duplicate keeps it open, as a guardian does.
func TestP0_ProbeHoldsUntilLastListenerCloses(t *testing.T) {
	p := open(t, rpc.Config{Node: "n1"})
	echo(p)
	q := open(t, rpc.Config{Node: "n2"})
	var fd int
	err := inplace.WithFD(p.Socket(), func(socket int) (err error) {
		fd, err = unix.FcntlInt(uintptr(socket), unix.F_DUPFD_CLOEXEC, 0)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	guardian := os.NewFile(uintptr(fd), "guardian's listener")
	defer guardian.Close()
	if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0); err != nil || flags&unix.O_NONBLOCK == 0 {
		t.Errorf("status flags %x, %v: the shared listener became blocking", flags, err)
	}
	mustEcho(t, q, p) // accepting continues
	addr := p.Addr().String()
	p.Close() // and Close does not hang

	refused := make(chan bool, 1)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	go func() { refused <- q.Probe(ctx, addr) }()
	await.True(t, "a probe in the backlog", func() bool { return hasBacklog(fd) })
	select {
	case <-refused:
		t.Fatal("refused while the guardian holds the port")
	default:
	}
	began := time.Now()
	guardian.Close()
	if !<-refused {
		t.Error("the last listener is closed and the probe does not say so")
	}
	if d := time.Since(began); d > machine.Bound(2*time.Second, 20*time.Second) { // it was given a minute
		t.Errorf("detected only after %v", d)
	}
}

// hasBacklog reports whether a connection waits to be accepted.
func hasBacklog(listener int) bool {
	ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}, 0)
	return ready == 1
}

func TestListenerWithoutSocketIsNotShared(t *testing.T) {
	l := newMemory("n1:1")
	p := open(t, rpc.Config{Node: "n1", Listener: l, Insecure: true})
	if socket := p.Socket(); socket != nil {
		t.Errorf("Socket() = %v, want nil", socket)
	}
}

func TestP2_InMemoryPortsAreProbedThroughTheirDial(t *testing.T) {
	var up bool
	dial := func(context.Context, string, string) (net.Conn, error) {
		if !up {
			up = true
			return nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ETIMEDOUT)}
		}
		return nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	}
	p := open(t, rpc.Config{Node: "n1", Dial: dial})
	if !p.Probe(t.Context(), "n2:1") {
		t.Error("no proof")
	}
}
