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

// Talk is what the node that is asked says to a pool's children, one talker to each, for a while. Without a pool it is said to nobody's
// actors: over TCP to what listens at Bare, or over channels.
type Talk struct {
	Pool
	Talkers int
	Casts   bool // else calls, one after another
	For     time.Duration
	Bare    string
}

// Talked is how much was said and handled.
type Talked struct {
	N    int
	For  time.Duration
	Took []time.Duration // of each call of a lone talker
}

// Each is the time for one message.
func (t Talked) Each() time.Duration { return t.For / time.Duration(max(1, t.N)) }

// Median is that of the calls of a lone talker, in nanoseconds.
func (t Talked) Median() float64 {
	slices.Sort(t.Took)
	return float64(t.Took[len(t.Took)/2])
}

// PerSecond is the rate of messages.
func (t Talked) PerSecond() float64 { return float64(t.N) / t.For.Seconds() }

// Talk has node i talk.
func (c *Cluster) Talk(ctx context.Context, i int, t Talk) (Talked, error) {
	a, err := c.ask(ctx, i, request{Talk: &t})
	if err != nil {
		return Talked{}, err
	}
	return *a.Talked, nil
}

// Listen has node i answer bare TCP, and returns where.
func (c *Cluster) Listen(ctx context.Context, i int) (addr string, err error) {
	a, err := c.ask(ctx, i, request{Listen: true})
	return a.Addr, err
}

// talker says something, and waits for the answer if there is one. It is for one goroutine.
type talker interface {
	say(n int) error
	settle() error // returns once all is handled
	close()
}

func (p *process) talk(ctx context.Context, t *Talk) (*Talked, error) {
	talkers := make([]talker, t.Talkers)
	for i := range talkers {
		var err error
		switch {
		case t.N > 0:
			talkers[i] = &toActor{ctx, p.node.Ref(t.Name, childID(i%t.N)), t.Casts}
		case t.Bare != "":
			talkers[i], err = dialBare(t.Bare, t.Casts)
		default:
			talkers[i] = newChannel(t.Casts)
		}
		if err != nil {
			return nil, err
		}
		defer talkers[i].close()
		if err := errors.Join(talkers[i].say(0), talkers[i].settle()); err != nil { // so that streams are there
			return nil, err
		}
	}
	var all sync.WaitGroup
	said, took, errs := make([]int, t.Talkers), []time.Duration(nil), make([]error, t.Talkers)
	began := time.Now()
	for i, to := range talkers {
		all.Go(func() {
			for last := began; last.Sub(began) < t.For; {
				for range 64 { // between two looks at the clock
					if errs[i] = to.say(said[i]); errs[i] != nil {
						return
					}
					said[i]++
					if t.Talkers == 1 && !t.Casts {
						break
					}
				}
				now := time.Now()
				if t.Talkers == 1 && !t.Casts {
					took = append(took, now.Sub(last))
				}
				last = now
			}
			errs[i] = to.settle()
		})
	}
	all.Wait()
	r := &Talked{For: time.Since(began), Took: took}
	for _, n := range said {
		r.N += n
	}
	return r, errors.Join(errs...)
}

// fullFor is the pause of who meets a full mailbox. It takes longer to get empty.
const fullFor = 100 * time.Microsecond

// toActor talks to an actor.
type toActor struct {
	ctx   context.Context
	ref   actor.Ref
	casts bool
}

func (a *toActor) say(n int) error {
	if !a.casts {
		return a.call(n)
	}
	for {
		if err := tally.Cast(a.ctx, a.ref, n); !errors.Is(err, actor.ErrBusy) {
			return err
		}
		time.Sleep(fullFor)
	}
}

func (a *toActor) call(n int) error {
	for {
		if _, err := echo.Call(a.ctx, a.ref, n); !errors.Is(err, actor.ErrBusy) {
			return err
		}
		time.Sleep(fullFor)
	}
}

func (a *toActor) settle() error { return a.call(0) }

func (a *toActor) close() {}

// channel talks to a goroutine.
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

func (c *channel) say(n int) error {
	c.ask <- n
	if !c.casts {
		<-c.reply
	}
	return nil
}

func (c *channel) settle() error {
	c.ask <- -1
	<-c.reply
	return nil
}

func (c *channel) close() { close(c.ask) }

// bareSize is that of a message over bare TCP, in bytes. Four bytes with its length come before it, and it is read into memory of its own, as
// whoever hands it on must.
const bareSize = 12

// bare talks over a connection of its own.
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

func (c *bare) say(n int) error {
	if !c.casts {
		return c.settle()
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

// settle asks for an answer.
func (c *bare) settle() error {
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

// listen answers bare TCP until the process ends, each message whose last byte is set.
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
