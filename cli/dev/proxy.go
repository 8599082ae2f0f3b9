package dev

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"
	"time"
)

// anyone represents any caller of a node's advertised address.
const anyone = ""

// proxies carry the traffic between nodes in chaos mode. There is one per pair and direction, so that
// a node can be partitioned. Nodes are configured with the proxies' addresses.
type proxies map[[2]string]*proxy

// newProxies lays a proxy from each member to each other one, and one from anyone to each.
func newProxies(ms []member) (proxies, error) {
	all := proxies{}
	for _, to := range ms {
		for _, from := range append([]member{{name: anyone}}, ms...) {
			if from.name == to.name {
				continue
			}
			w, err := newProxy(to.port)
			if err != nil {
				all.close()
				return nil, fmt.Errorf("start proxy to %s: %w", to.name, err)
			}
			all[[2]string{from.name, to.name}] = w
		}
	}
	return all, nil
}

// addr returns the address at which one node dials another, or a node's advertised address.
func (ws proxies) addr(from, to string) string {
	if from == to {
		from = anyone
	}
	return ws[[2]string{from, to}].addr
}

// cut blocks a node's traffic until join. The shared proxies are blocked too, because their callers
// are unknown.
func (ws proxies) cut(node string) {
	for ends, w := range ws {
		if ends[0] == node || ends[1] == node || ends[0] == anyone {
			w.hold()
		}
	}
}

func (ws proxies) join() {
	for _, w := range ws {
		w.release()
	}
}

func (ws proxies) close() {
	for _, w := range ws {
		w.close()
	}
}

// proxy forwards connections to an address. It stops listening while the target does, because nodes
// treat a refused connection as proof of an exit.
type proxy struct {
	addr, target string
	over         chan struct{} // closed by close
	served       sync.WaitGroup

	mu       sync.Mutex // guards what follows
	listener net.Listener
	conns    map[net.Conn]bool
	held     chan struct{} // closed by release; nil while traffic flows
}

const (
	reachable = time.Second           // how long a node may take to accept a connection
	lookAgain = 50 * time.Millisecond // for a node that has exited
	pieces    = 32 << 10              // bytes in flight
)

func newProxy(target string) (*proxy, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	w := &proxy{addr: l.Addr().String(), target: target, over: make(chan struct{}), listener: l, conns: map[net.Conn]bool{}}
	w.served.Go(func() { w.accept(l) })
	return w, nil
}

func (w *proxy) hold() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.held == nil {
		w.held = make(chan struct{})
	}
}

func (w *proxy) release() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.held != nil {
		close(w.held)
		w.held = nil
	}
}

func (w *proxy) close() {
	close(w.over)
	w.mu.Lock()
	w.listener.Close()
	for c := range w.conns {
		c.Close()
	}
	w.mu.Unlock()
	w.served.Wait()
}

// passes waits until traffic is allowed. It reports false if the proxy is closed.
func (w *proxy) passes() bool {
	for {
		w.mu.Lock()
		held := w.held
		w.mu.Unlock()
		if held == nil {
			return !w.closed()
		}
		select {
		case <-held:
		case <-w.over:
			return false
		}
	}
}

func (w *proxy) closed() bool {
	select {
	case <-w.over:
		return true
	default:
		return false
	}
}

func (w *proxy) accept(l net.Listener) {
	for {
		near, err := l.Accept()
		if err != nil {
			return
		}
		if !w.keep(near) {
			continue
		}
		w.served.Go(func() {
			defer w.drop(near)
			if !w.passes() {
				return
			}
			far, err := net.DialTimeout("tcp", w.target, reachable)
			if errors.Is(err, syscall.ECONNREFUSED) {
				w.refuse(l)
			}
			if err != nil || !w.keep(far) {
				return
			}
			w.served.Go(func() { w.pump(near, far) })
			w.pump(far, near)
		})
	}
}

// keep registers a connection to close with the proxy. It reports false if that is already closed.
func (w *proxy) keep(c net.Conn) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed() {
		c.Close()
		return false
	}
	w.conns[c] = true
	return true
}

func (w *proxy) drop(c net.Conn) {
	c.Close()
	w.mu.Lock()
	delete(w.conns, c)
	w.mu.Unlock()
}

// pump forwards data and EOF from src.
func (w *proxy) pump(dst, src net.Conn) {
	defer w.drop(dst)
	piece := make([]byte, pieces)
	for {
		n, err := src.Read(piece)
		if !w.passes() {
			return
		}
		if _, wrong := dst.Write(piece[:n]); err != nil || wrong != nil {
			return
		}
	}
}

// refuse closes the listener until the target accepts connections again.
func (w *proxy) refuse(l net.Listener) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.listener != l || l.Close() != nil {
		return // another connection has noticed it too
	}
	w.served.Go(func() {
		for {
			select {
			case <-time.After(lookAgain):
			case <-w.over:
				return
			}
			c, err := net.DialTimeout("tcp", w.target, reachable)
			if err != nil {
				continue
			}
			c.Close()
			if w.listen() {
				return
			}
		}
	})
}

// listen listens where the proxy did before.
func (w *proxy) listen() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed() {
		return true
	}
	l, err := net.Listen("tcp", w.addr)
	if err != nil {
		return false // the port is briefly in use
	}
	w.listener = l
	w.served.Go(func() { w.accept(l) })
	return true
}
