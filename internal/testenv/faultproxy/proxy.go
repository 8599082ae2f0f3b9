// Package faultproxy is a TCP proxy that holds, delays, discards, resets or refuses traffic. The
// development cluster's chaos mode and the tests use it.
package faultproxy

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"
)

// Mode determines how a proxy treats connections.
type Mode int

// The modes of a proxy.
const (
	Pass   Mode = iota // connections are forwarded
	Reset              // connections are reset as soon as they are accepted
	Refuse             // the port is closed
)

const (
	dialTimeout = time.Second
	targetPoll  = 50 * time.Millisecond
)

// Proxy forwards connections to Target. Set its fields before calling Start.
type Proxy struct {
	Addr   string // the listen address; if it is empty, Start chooses a loopback port
	Target string
	// FollowTarget closes the port while the target refuses connections, because nodes treat a
	// refused connection as proof of an exit.
	FollowTarget bool
	// There and Back control the traffic to and from the target.
	There, Back Gate
	// Gates optionally chooses the gates of each accepted connection.
	Gates func(net.Conn) (there, back *Gate)

	served    sync.WaitGroup
	following sync.Mutex // held while waiting for the target

	mu       sync.Mutex // guards the rest
	mode     Mode
	closed   bool
	listener net.Listener    // nil while the port is closed
	passing  context.Context // canceled to reset the current connections
	reset    context.CancelFunc
}

// Start opens the proxy's port.
func (p *Proxy) Start() error { return p.Set(Pass) }

// Set changes the mode. Any mode but Pass resets the existing connections.
func (p *Proxy) Set(m Mode) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil
	}
	if p.passing == nil || p.mode != Pass {
		p.passing, p.reset = context.WithCancel(context.Background())
	}
	p.mode = m
	if m != Pass {
		p.reset()
	}
	switch {
	case m == Refuse && p.listener != nil:
		p.listener.Close()
		p.listener = nil
	case m != Refuse && p.listener == nil:
		var config net.ListenConfig
		config.SetMultipathTCP(false) // such a socket takes no filter; see ControlListener
		l, err := config.Listen(context.Background(), "tcp", cmp.Or(p.Addr, "127.0.0.1:0"))
		if err != nil {
			return err
		}
		if p.Addr == "" {
			p.Addr = l.Addr().String()
		}
		p.listener = l
		p.served.Go(func() { p.accept(l) })
	}
	return nil
}

// ControlListener calls f with the listening socket, unless the port is closed.
func (p *Proxy) ControlListener(f func(fd int) error) (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.listener == nil {
		return nil
	}
	raw, err := p.listener.(*net.TCPListener).SyscallConn()
	if err != nil {
		return err
	}
	var result error
	err = raw.Control(func(fd uintptr) { result = f(int(fd)) })
	return cmp.Or(err, result)
}

// Close closes the port, resets the connections and waits for the proxy's goroutines.
func (p *Proxy) Close() {
	p.mu.Lock()
	p.closed = true
	if p.listener != nil {
		p.listener.Close()
	}
	if p.reset != nil {
		p.reset()
	}
	p.mu.Unlock()
	p.served.Wait()
}

func (p *Proxy) accept(l net.Listener) {
	for {
		near, err := l.Accept()
		if err != nil {
			return
		}
		p.mu.Lock()
		ctx := p.passing
		p.mu.Unlock()
		p.served.Go(func() { p.serve(ctx, near) })
	}
}

// serve connects near to the target and copies until both directions reach EOF or one fails.
func (p *Proxy) serve(ctx context.Context, near net.Conn) {
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	defer resetWhenDone(ctx, near)()
	there, back := &p.There, &p.Back
	if p.Gates != nil && ctx.Err() == nil {
		there, back = p.Gates(near)
	}
	// A handshake needs a round trip, so either gate can hold it.
	if !there.pass(ctx, time.Now()) || !back.pass(ctx, time.Now()) {
		return
	}
	far, err := net.DialTimeout("tcp", p.Target, dialTimeout)
	if err != nil {
		abort()
		if p.FollowTarget && errors.Is(err, syscall.ECONNREFUSED) {
			p.awaitTarget()
		}
		return
	}
	defer resetWhenDone(ctx, far)()
	var pumps sync.WaitGroup
	pumps.Go(func() { pump(ctx, abort, far, near, there, back) })
	pump(ctx, abort, near, far, back, there)
	pumps.Wait()
}

// awaitTarget refuses connections until the target accepts them again or the proxy is closed.
func (p *Proxy) awaitTarget() {
	if !p.following.TryLock() {
		return
	}
	defer p.following.Unlock()
	_ = p.Set(Refuse)
	for closed := false; !closed; time.Sleep(targetPoll) {
		if c, err := net.DialTimeout("tcp", p.Target, dialTimeout); err == nil {
			c.Close()
			if p.Set(Pass) == nil { // the port may briefly be in use
				return
			}
		}
		p.mu.Lock()
		closed = p.closed
		p.mu.Unlock()
	}
}

// resetWhenDone resets c when ctx is done. Before that, release closes c normally.
func resetWhenDone(ctx context.Context, c net.Conn) (release func()) {
	end := func() {
		if ctx.Err() != nil {
			_ = c.(*net.TCPConn).SetLinger(0)
		}
		c.Close()
	}
	stop := context.AfterFunc(ctx, end)
	return func() { stop(); end() }
}
