package proxy

import (
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/supnode/supnode/test/machine"
)

// Mode is what happens to a link's connections.
type Mode int

// The modes of a link.
const (
	Pass   Mode = iota // connections are made and bytes pass
	Reset              // connections are reset as soon as they are made
	Refuse             // the port is closed
)

// bounds of one direction of one connection
const (
	chunkSize = 32 << 10
	chunks    = 256 // chunks on their way; a full pipe blocks its sender, as TCP does
)

// gate delays or blocks the bytes of one direction.
type gate struct {
	mu    sync.Mutex // guards all below
	held  bool
	delay time.Duration
	loss  float64 // probability of another delay of rto
	rto   time.Duration
	turn  chan struct{} // closed and replaced at every change
}

func newGate() *gate { return &gate{turn: make(chan struct{})} }

func (g *gate) set(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
	close(g.turn)
	g.turn = make(chan struct{})
}

// pass waits until data sent at sent may be forwarded. It returns false if the connection has
// closed.
func (g *gate) pass(sent time.Time, over <-chan struct{}) bool {
	g.mu.Lock()
	if rand.Float64() < g.loss {
		sent = sent.Add(g.rto)
	}
	g.mu.Unlock()
	for {
		g.mu.Lock()
		held, wait, turn := g.held, time.Until(sent.Add(g.delay)), g.turn
		g.mu.Unlock()
		if !held && wait <= 0 {
			return true
		}
		var due <-chan time.Time
		if !held {
			timer := time.NewTimer(wait)
			defer timer.Stop()
			due = timer.C
		}
		select {
		case <-over:
			return false
		case <-turn:
		case <-due:
		}
	}
}

// link is one directed link: what one node dials to reach another.
type link struct {
	from, to     string
	addr, target string // the listen and target addresses
	there, back  *gate  // bytes to the node that was dialled, and its answers
	gates        func(*link, net.Conn) (there, back *gate)
	mu           sync.Mutex // guards all below
	mode         Mode
	listener     net.Listener // nil in mode Refuse
	conns        map[*pair]bool
	made         int // connections so far
	closed       bool
	served       sync.WaitGroup
}

// pair is an accepted connection and its upstream connection.
type pair struct {
	near, far net.Conn
	once      sync.Once
	over      chan struct{}
}

// end closes both sides; with a reset when hard.
func (p *pair) end(hard bool) {
	p.once.Do(func() {
		for _, c := range []net.Conn{p.near, p.far} {
			if c == nil {
				continue
			}
			if tcp, ok := c.(*net.TCPConn); ok && hard {
				tcp.SetLinger(0)
			}
			c.Close()
		}
		close(p.over)
	})
}

func newLink(from, to, target string, gates func(*link, net.Conn) (there, back *gate)) *link {
	return &link{
		from: from, to: to, target: target, addr: machine.Addr(), there: newGate(), back: newGate(), gates: gates, conns: make(map[*pair]bool),
	}
}

func (l *link) open() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.listen()
}

// listen is called with mu held.
func (l *link) listen() error {
	listener, err := net.Listen("tcp", l.addr)
	if err != nil {
		return err
	}
	l.listener = listener
	l.served.Go(func() { l.accept(listener) })
	return nil
}

func (l *link) accept(listener net.Listener) {
	for {
		c, err := listener.Accept()
		if err != nil {
			return
		}
		p := &pair{near: c, over: make(chan struct{})}
		l.mu.Lock()
		if l.closed || l.mode != Pass {
			p.end(true)
		} else {
			l.made++
			l.conns[p] = true
			l.served.Go(func() { l.serve(p) })
		}
		l.mu.Unlock()
	}
}

// serve connects a pair and copies in both directions until both reach EOF or one fails.
func (l *link) serve(p *pair) {
	defer func() {
		p.end(false)
		l.mu.Lock()
		delete(l.conns, p)
		l.mu.Unlock()
	}()
	there, back := l.gates(l, p.near)
	// A handshake needs a round trip, so a cut in either direction blocks it.
	if !there.pass(time.Now(), p.over) || !back.pass(time.Now(), p.over) {
		return
	}
	far, err := net.DialTimeout("tcp", l.target, time.Second)
	if err != nil {
		p.end(true)
		return
	}
	l.mu.Lock()
	p.far = far
	l.mu.Unlock()
	select {
	case <-p.over: // closed while connecting
		far.Close()
		return
	default:
	}
	var pumps sync.WaitGroup
	pumps.Go(func() { p.pump(far, p.near, there, back) })
	pumps.Go(func() { p.pump(p.near, far, back, there) })
	pumps.Wait()
}

type chunk struct {
	bytes []byte
	sent  time.Time
}

// pump copies src to dst through g. EOF is delayed like data, and a failure of dst travels back
// through the reverse gate.
func (p *pair) pump(dst, src net.Conn, g, back *gate) {
	queue := make(chan chunk, chunks)
	var reader sync.WaitGroup
	broken := false
	reader.Go(func() {
		defer close(queue)
		for {
			b := make([]byte, chunkSize)
			n, err := src.Read(b)
			if n > 0 {
				select {
				case queue <- chunk{b[:n], time.Now()}:
				case <-p.over:
					return
				}
			}
			if err != nil {
				broken = err != io.EOF
				return
			}
		}
	})
	for c := range queue {
		if !g.pass(c.sent, p.over) {
			break
		}
		if _, err := dst.Write(c.bytes); err != nil {
			if back.pass(time.Now(), p.over) {
				p.end(true)
			}
			break
		}
	}
	for range queue { // the reader must not block for ever
	}
	reader.Wait()
	if !g.pass(time.Now(), p.over) {
		return
	}
	if broken { // src was reset, so reset dst once the gate opens
		p.end(true)
	} else if tcp, ok := dst.(*net.TCPConn); ok {
		tcp.CloseWrite()
	}
}

// set changes the mode. Any mode but Pass resets the existing connections.
func (l *link) set(m Mode) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || l.mode == m {
		return nil
	}
	l.mode = m
	if m != Pass {
		l.drop()
	}
	switch {
	case m == Refuse && l.listener != nil:
		l.listener.Close()
		l.listener = nil
	case m != Refuse && l.listener == nil:
		return l.listen()
	}
	return nil
}

// drop resets all connections; mu is held.
func (l *link) drop() {
	for p := range l.conns {
		p.end(true)
	}
}

func (l *link) close() {
	l.mu.Lock()
	l.closed = true
	if l.listener != nil {
		l.listener.Close()
	}
	l.drop()
	l.mu.Unlock()
	l.served.Wait()
}
