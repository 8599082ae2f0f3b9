package proxy

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/internal/container/privatenet"
	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/internal/stream/mux"
)

const (
	// dialTimeout bounds a dial whose caller has no deadline.
	dialTimeout = time.Minute
	// releaseDelay collects the ends of connections, so that a busy proxy wakes the node less often.
	releaseDelay = 10 * time.Millisecond
)

var errNoDescriptor = errors.New("the proxy has reached its limit of open files")

// dialer is the proxy's end of the control socket. It asks the node for connections.
type dialer struct {
	*control
	attached  context.Context // done once the proxy may send no more messages
	ended     chan struct{}   // signals that released is not empty
	shortcuts shortcuts
	closed    closedPorts
	closable  sync.Map // WebSockets and dialed carriers with TLS, by ID, so that the node can close them

	mu       sync.Mutex
	lastID   uint64
	waiting  map[uint64]chan message
	released []uint64
}

// dial connects to the target or node in a request. It also returns the secret of a carrier.
func (d *dialer) dial(ctx context.Context, request message) (net.Conn, []byte, error) {
	var listeners []uint32
	if request.Target != nil {
		if conn := d.shortcuts.dial(ctx, *request.Target); conn != nil {
			return conn, nil, nil
		}
		var err error
		if listeners, err = d.closed.check(*request.Target); err != nil {
			return nil, nil, err
		}
	}
	request.Client = privatenet.ClientOf(ctx)
	answer := make(chan message, 1)
	d.mu.Lock()
	d.lastID += 2
	request.Op, request.ID, request.Timeout = opDial, d.lastID, dialTimeout
	d.waiting[request.ID] = answer
	d.mu.Unlock()
	defer func() {
		d.mu.Lock()
		delete(d.waiting, request.ID)
		d.mu.Unlock()
		if len(answer) > 0 {
			d.discard(<-answer)
		}
	}()
	if deadline, ok := ctx.Deadline(); ok {
		request.Timeout = time.Until(deadline)
	}
	if d.attached.Err() != nil {
		return nil, nil, ProblemOf(mux.Retired)
	}
	if err := d.send(ctx, request, nil); err != nil {
		return nil, nil, err
	}
	select {
	case m := <-answer:
		if m.Refusal != nil {
			if m.Route != nil {
				d.closed.add(*request.Target, &closedPort{m.Route, m.Refusal, listeners})
			}
			return nil, nil, ProblemOf(m.Refusal)
		}
		conn, err := d.connOf(m)
		if err != nil {
			return nil, nil, err
		}
		if m.Route != nil {
			d.shortcuts.add(*request.Target, m.Route, conn)
		}
		return conn, m.Secret, nil
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	case <-d.attached.Done():
		return nil, nil, ProblemOf(mux.Retired)
	}
}

// deliver passes an answer to the dial that waits for it.
func (d *dialer) deliver(m message) {
	if (m.Secret != nil || m.Target != nil) && m.socket != nil {
		d.closable.Store(m.ID, m.socket)
	}
	d.mu.Lock()
	answer := d.waiting[m.ID]
	if answer != nil {
		answer <- m
	}
	d.mu.Unlock()
	if answer == nil {
		d.discard(m)
	}
}

func (d *dialer) discard(m message) {
	if conn, err := d.connOf(m); err == nil {
		mux.Reset(conn)
	}
}

// connOf returns the connection that a message passes.
func (d *dialer) connOf(m message) (*passedConn, error) {
	id := m.ID
	if m.socket == nil {
		d.release(id)
		return nil, errNoDescriptor
	}
	return &passedConn{m.socket, sync.OnceFunc(func() { d.release(id) })}, nil
}

// release tells the node that a connection has ended.
func (d *dialer) release(id uint64) {
	d.closable.Delete(id)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.released = append(d.released, id)
	notify(d.ended)
}

// sendReleases runs until the proxy is detached from the node.
func (d *dialer) sendReleases() {
	for {
		select {
		case <-d.attached.Done():
			return
		case <-d.ended:
		}
		d.mu.Lock()
		ids := d.released
		d.released = nil
		d.mu.Unlock()
		_ = d.send(d.attached, message{Op: opRelease, IDs: ids}, nil) // the receiver notices a failure
		time.Sleep(releaseDelay)
	}
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// passedConn is a non-blocking socket from the node. net.FileConn would take a dozen more system calls.
type passedConn struct {
	*os.File
	release func()
}

func (c *passedConn) Close() error {
	defer c.release()
	return c.File.Close()
}

func (c *passedConn) CloseWrite() error {
	return inplace.WithFD(c, func(fd int) error { return unix.Shutdown(fd, unix.SHUT_WR) })
}

// SetLinger is like that of net.TCPConn.
func (c *passedConn) SetLinger(seconds int) error {
	var linger unix.Linger
	if seconds >= 0 {
		linger = unix.Linger{Onoff: 1, Linger: int32(seconds)}
	}
	return inplace.WithFD(c, func(fd int) error { return unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &linger) })
}

func (*passedConn) LocalAddr() net.Addr  { return &net.TCPAddr{} }
func (*passedConn) RemoteAddr() net.Addr { return &net.TCPAddr{} }
