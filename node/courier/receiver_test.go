package courier

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
)

// Of who asks without taking the answers no more is read until it does, or is gone: what waits for it stays bounded.
func TestUnreadRepliesStopTheReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(Config{Node: "b"})
		defer c.Close()
		c.Use(actor.NewSystem(actor.Options{Node: "b", Registry: actor.NewRegistry(), Router: c}))
		defer c.system.Close()
		for _, full := range []struct {
			count, size int
		}{{maxAnswers, 0}, {MaxQueuedBytes / MaxValue, MaxValue}} {
			in := newReceiver(c, "a", silent{})
			content := make([]byte, full.size)
			for range full.count {
				if !in.awaitRoom() {
					t.Fatal("there is room")
				}
				in.answer(answer{value: value{wire: content}})
			}
			reads := make(chan bool, 2)
			go func() { reads <- in.awaitRoom() }()
			if synctest.Wait(); len(reads) != 0 {
				t.Fatal("more is read")
			}
			takeAll(in)
			if synctest.Wait(); len(reads) != 1 || !<-reads {
				t.Fatal("it is read on when some were taken")
			}
			for range full.count {
				in.answer(answer{value: value{wire: content}})
			}
			go func() { reads <- in.awaitRoom() }()
			close(in.writerDone)
			if synctest.Wait(); len(reads) != 1 || <-reads {
				t.Fatal("who is gone is not waited for")
			}
		}
	})
}

// What is to be said while somebody writes is said after that.
func TestFramesQueuedDuringAWriteAreSent(t *testing.T) {
	c := New(Config{Node: "b"})
	defer c.Close()
	c.Use(actor.NewSystem(actor.Options{Node: "b"}))
	defer c.system.Close()
	in := newReceiver(c, "a", silent{})
	if err := in.handleFrame(appendKey([]byte{frameChild}, actor.Key{Supervisor: "s", Child: "w"})); err != nil {
		t.Fatal(err)
	}
	for what, queueFrame := range map[string]func(){
		"an answer": func() { in.answer(answer{id: 1}) },
		"room":      func() { in.sendWindow(in.children[0], true) },
	} {
		in.answer(answer{id: 2})
		in.mu.Lock()
		out := in.take()
		in.mu.Unlock()
		queueFrame()
		<-in.kick // the writer looks, and somebody writes
		in.mu.Lock()
		if len(in.take()) > 0 {
			t.Errorf("%s: two write at once", what)
		}
		in.written(out, nil)
		in.mu.Unlock()
		select {
		case <-in.kick:
		default:
			t.Errorf("%s: nobody is told to write it", what)
		}
		takeAll(in)
	}
}

// ended is a stream that the other node has ended, which nobody has read yet.
type ended struct {
	silent
	t *testing.T
}

func (ended) Over() bool { return true }

func (e ended) Write([]byte) error {
	e.t.Error("something is written in vain")
	return nil
}

// A call that meets the end of a stream never left: it may be sent again.
func TestRule_S41_NoWriteToAClosedStream(t *testing.T) {
	c := New(Config{Node: "a", Directory: nowhere{}})
	defer c.Close()
	l, conn := newPeerConn(c, target{"b", ""}), ended{t: t}
	l.conn, l.runs = conn, true
	failed := make(chan error)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	go func() {
		_, err := l.call(ctx, &route{peerConn: l}, &message{to: actor.RefTo("s", "w"), typ: "x", value: value{wire: []byte{0}}})
		failed <- err
	}()
	err := l.write(conn, nil)
	if !errors.Is(err, errOver) {
		t.Error(err)
	}
	l.end(err)
	if err := <-failed; !errors.Is(err, errUnsent) {
		t.Errorf("the call: %v", err)
	}
}

// silent is a stream of which nothing comes, and which takes everything.
type silent struct{}

func (silent) Write([]byte) error    { return nil }
func (silent) Next() ([]byte, error) { return nil, errFrame }
func (silent) Free() bool            { return false }
func (silent) Over() bool            { return false }
func (silent) Close()                {}

func takeAll(in *receiver) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.written(in.take(), nil)
}

var (
	sum  = actor.DefineCall[[]int, int]("fuzz.sum")
	seen = actor.DefineCast[map[string]any]("fuzz.seen")
)

// What the fuzz tests begin with: parcels with a length before each.
func queueFrame(frames ...[]byte) (all []byte) {
	for _, p := range frames {
		all = append(append(all, byte(len(p))), p...)
	}
	return all
}

// each calls f with each parcel of b, until that fails.
func each(b []byte, f func([]byte) error) {
	for len(b) > 0 {
		n := min(int(b[0]), len(b)-1)
		if f(b[1:1+n]) != nil {
			return
		}
		b = b[1+n:]
	}
}

// Whatever another node sends, this one goes on.
func FuzzReceiverFrames(f *testing.F) {
	b := actor.New("fuzz", func(*actor.Context, struct{}) (int, error) { return 0, nil })
	actor.OnCall(b, sum, func(_ *actor.Context, _ int, all []int) (n int, _ error) { return len(all), nil })
	actor.OnCast(b, seen, func(*actor.Context, int, map[string]any) error { return nil })
	registry := actor.NewRegistry()
	registry.Register(b)
	c := New(Config{Node: "b"})
	f.Cleanup(c.Close)
	c.Use(actor.NewSystem(actor.Options{Node: "b", Registry: registry, Router: c}))
	f.Cleanup(c.system.Close)
	key := actor.Key{Supervisor: "s", Child: "w"}
	if err := c.system.Spawn(actor.Spec{Key: key, Incarnation: 1, Behavior: "fuzz"}); err != nil {
		f.Fatal(err)
	}
	to := c.system.Ref("s", "w")
	woken, release, err := c.system.Woken(to)
	if err != nil {
		f.Fatal(err)
	}
	<-woken
	release()
	call := request{id: 1, left: time.Second, chain: []actor.Hop{{Key: key, Incarnation: 2}}, value: value{wire: []byte{8, 1, 3, 2}}}
	cast := request{typ: 1, value: value{json: []byte(`{"a": 1}`)}}
	begin := queueFrame(appendKey([]byte{frameChild}, key), append([]byte{frameType}, sum.Name()...), append([]byte{frameType}, seen.Name()...))
	f.Add(begin)
	f.Add(append(begin, queueFrame([]byte{frameAge, 0, 0, 0, 9}, call.appendTo(nil), cast.appendTo(nil), []byte{frameCancel, 1}, []byte{frameWindowRequest, 0}, []byte{frameReset}, cast.appendTo(nil))...))
	f.Fuzz(func(t *testing.T, said []byte) {
		in := newReceiver(c, "a", silent{})
		each(said, in.handleFrame)
		takeAll(in)
		in.giveUp()
		if _, err := sum.Call(context.Background(), to, []int{1}); err != nil {
			t.Fatal(err)
		}
	})
}

func FuzzPeerConnFrames(f *testing.F) {
	c := New(Config{Node: "a", Directory: nowhere{}})
	f.Cleanup(c.Close)
	key := actor.Key{Supervisor: "s", Child: "w"}
	a, failed := answer{id: 1, value: value{wire: []byte{3, 2}}}, answer{id: 2, verdict: 10, text: "x", stack: "y", cause: 3}
	f.Add(queueFrame(a.appendTo(nil), failed.appendTo(nil), appendKey([]byte{frameMissed}, key), append(appendKey([]byte{frameWindow}, key), 1, 2, 1)))
	f.Fuzz(func(t *testing.T, said []byte) {
		l := newPeerConn(c, target{"b", ""})
		w := &pendingCall{done: make(chan struct{}, 1)}
		l.calls[1], l.children[key] = w, &window{sent: 3, size: 1}
		each(said, l.handleFrame)
		if _, waits := l.calls[1]; !waits && len(w.done) != 1 {
			t.Error("a call is forgotten without an answer")
		}
	})
}

// nowhere is a directory of nothing.
type nowhere struct{ Directory }

func (nowhere) Known(actor.Key) (Place, bool)       { return Place{}, false }
func (nowhere) Missed(actor.Key, actor.Incarnation) {}
