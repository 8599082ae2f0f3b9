package actors

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/actor"
)

var (
	echo  = actor.DefineCall[int, int]("bench.echo")
	tally = actor.DefineCast[int]("bench.tally")
)

// Traffic describes messages to a pool, with one sender per child. Without a pool, they go to the
// TCP address Bare or, if that is empty, over channels.
type Traffic struct {
	Pool
	Senders int
	Casts   bool // else calls, one after another
	For     time.Duration
	Bare    string
}

// TrafficResult reports the messages that were handled.
type TrafficResult struct {
	N    int
	For  time.Duration
	Took []time.Duration // of each call of a lone sender
}

// Each is the time for one message.
func (t TrafficResult) Each() time.Duration { return t.For / time.Duration(max(1, t.N)) }

// Median returns the median call time of a single sender, in nanoseconds.
func (t TrafficResult) Median() float64 {
	slices.Sort(t.Took)
	return float64(t.Took[len(t.Took)/2])
}

// PerSecond is the rate of messages.
func (t TrafficResult) PerSecond() float64 { return float64(t.N) / t.For.Seconds() }

// Traffic sends messages from node i.
func (c *Cluster) Traffic(ctx context.Context, i int, t Traffic) (TrafficResult, error) {
	a, err := c.ask(ctx, i, request{Traffic: &t})
	if err != nil {
		return TrafficResult{}, err
	}
	return *a.TrafficResult, nil
}

// Listen starts a TCP echo server on node i and returns its address.
func (c *Cluster) Listen(ctx context.Context, i int) (addr string, err error) {
	a, err := c.ask(ctx, i, request{Listen: true})
	return a.Addr, err
}

// sender sends casts, or calls whose replies it awaits. It is not safe for concurrent use.
type sender interface {
	send(n int) error
	flush() error // returns once all is handled
	close()
}

func (p *process) sendTraffic(ctx context.Context, t *Traffic) (*TrafficResult, error) {
	senders := make([]sender, t.Senders)
	for i := range senders {
		var err error
		switch {
		case t.N > 0:
			senders[i] = &actorSender{ctx, p.node.Ref(t.Name, childID(i%t.N)), t.Casts}
		case t.Bare != "":
			senders[i], err = dialBare(t.Bare, t.Casts)
		default:
			senders[i] = newChannel(t.Casts)
		}
		if err != nil {
			return nil, err
		}
		defer senders[i].close()
		if err := errors.Join(senders[i].send(0), senders[i].flush()); err != nil { // warm up
			return nil, err
		}
	}
	var all sync.WaitGroup
	sent, took, errs := make([]int, t.Senders), []time.Duration(nil), make([]error, t.Senders)
	began := time.Now()
	for i, to := range senders {
		all.Go(func() {
			for last := began; last.Sub(began) < t.For; {
				for range 64 { // amortize reading the clock
					if errs[i] = to.send(sent[i]); errs[i] != nil {
						return
					}
					sent[i]++
					if t.Senders == 1 && !t.Casts {
						break
					}
				}
				now := time.Now()
				if t.Senders == 1 && !t.Casts {
					took = append(took, now.Sub(last))
				}
				last = now
			}
			errs[i] = to.flush()
		})
	}
	all.Wait()
	r := &TrafficResult{For: time.Since(began), Took: took}
	for _, n := range sent {
		r.N += n
	}
	return r, errors.Join(errs...)
}

// busyPause is the wait after a full mailbox. It is shorter than the time to empty one.
const busyPause = 100 * time.Microsecond

type actorSender struct {
	ctx   context.Context
	ref   actor.Ref
	casts bool
}

func (a *actorSender) send(n int) error {
	if !a.casts {
		return a.call(n)
	}
	for {
		if err := tally.Cast(a.ctx, a.ref, n); !errors.Is(err, actor.ErrBusy) {
			return err
		}
		time.Sleep(busyPause)
	}
}

func (a *actorSender) call(n int) error {
	for {
		if _, err := echo.Call(a.ctx, a.ref, n); !errors.Is(err, actor.ErrBusy) {
			return err
		}
		time.Sleep(busyPause)
	}
}

func (a *actorSender) flush() error { return a.call(0) }

func (a *actorSender) close() {}

// channel sends to a goroutine.
type channel struct {
	ask, reply chan int
	casts      bool
}

func newChannel(casts bool) *channel {
	c := &channel{make(chan int), make(chan int, 1), casts}
	if casts {
		c.ask = make(chan int, 1000)
	}
	go func() { // ends with close
		for n := range c.ask {
			if !casts || n < 0 {
				c.reply <- n
			}
		}
	}()
	return c
}

func (c *channel) send(n int) error {
	c.ask <- n
	if !c.casts {
		<-c.reply
	}
	return nil
}

func (c *channel) flush() error {
	c.ask <- -1
	<-c.reply
	return nil
}

func (c *channel) close() { close(c.ask) }

// bareSize is the size of a TCP message after its four-byte length. The receiver allocates a buffer
// for each, as it would to pass the message on.
const bareSize = 12

// bare sends over its own TCP connection.
type bare struct {
	net.Conn
	in    *bufio.Reader
	out   *bufio.Writer
	b     [4 + bareSize]byte
	casts bool
}

func dialBare(addr string, casts bool) (*bare, error) {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	return &bare{Conn: c, in: bufio.NewReader(c), out: bufio.NewWriterSize(c, 64<<10), casts: casts}, nil
}

func (c *bare) send(n int) error {
	if !c.casts {
		return c.flush()
	}
	return c.write(n, 0)
}

func (c *bare) write(n int, wants byte) error {
	binary.LittleEndian.PutUint32(c.b[:], bareSize)
	binary.LittleEndian.PutUint64(c.b[4:], uint64(n))
	c.b[4+bareSize-1] = wants
	_, err := c.out.Write(c.b[:])
	return err
}

// flush asks for an answer.
func (c *bare) flush() error {
	if err := errors.Join(c.write(0, 1), c.out.Flush()); err != nil {
		return err
	}
	_, err := readBare(c.in)
	return err
}

func readBare(r *bufio.Reader) ([]byte, error) {
	length, err := r.Peek(4)
	if err != nil {
		return nil, err
	}
	b := make([]byte, binary.LittleEndian.Uint32(length))
	if _, err := r.Discard(4); err != nil {
		return nil, err
	}
	_, err = io.ReadFull(r, b)
	return b, err
}

func (c *bare) close() { c.Conn.Close() }

// listen serves TCP until the process exits, replying to messages whose last byte is set.
func (p *process) listen() (addr string, err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go answerBare(c)
		}
	}()
	return l.Addr().String(), nil
}

func answerBare(c net.Conn) {
	defer c.Close()
	in := bufio.NewReaderSize(c, 64<<10)
	answer := bare{Conn: c, out: bufio.NewWriter(c)}
	for {
		b, err := readBare(in)
		if err != nil {
			return
		}
		if b[bareSize-1] != 0 && errors.Join(answer.write(0, 0), answer.out.Flush()) != nil {
			return
		}
	}
}
