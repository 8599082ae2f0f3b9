package courier

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/actorhost"
)

// If a peer does not read its replies, the receiver stops reading until it does or disconnects,
// which bounds the queue.
func TestUnreadRepliesStopTheReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(Config{Node: "b"})
		defer c.Close()
		c.Use(actor.NewSystem(actorhost.Options{Node: "b", Registry: actor.NewRegistry(), Router: c}))
		defer c.system.Close()
		for _, full := range []struct {
			count, size int
		}{{maxAnswers, 0}, {MaxQueuedBytes / MaxValue, MaxValue}} {
			in := newReceiver(c, "a", silent{})
			content := make([]byte, full.size)
			for range full.count {
				if !in.awaitRoom() {
					t.Fatal("the reader stopped although the queue has space")
				}
				in.answer(answer{value: value{wire: content}})
			}
			reads := make(chan bool, 2)
			go func() { reads <- in.awaitRoom() }()
			if synctest.Wait(); len(reads) != 0 {
				t.Fatal("the reader continued with a full queue")
			}
			takeAll(in)
			if synctest.Wait(); len(reads) != 1 || !<-reads {
				t.Fatal("the reader did not resume after replies were sent")
			}
			for range full.count {
				in.answer(answer{value: value{wire: content}})
			}
			go func() { reads <- in.awaitRoom() }()
			close(in.writerDone)
			if synctest.Wait(); len(reads) != 1 || <-reads {
				t.Fatal("the reader did not stop after the peer disconnected")
			}
		}
	})
}

// Frames queued during a write are sent after it.
func TestFramesQueuedDuringAWriteAreSent(t *testing.T) {
	c := New(Config{Node: "b"})
	defer c.Close()
	c.Use(actor.NewSystem(actorhost.Options{Node: "b"}))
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
		<-in.kick // the writer wakes during another write
		in.mu.Lock()
		if len(in.take()) > 0 {
			t.Errorf("%s: concurrent writes", what)
		}
		in.written(out, nil)
		in.mu.Unlock()
		select {
		case <-in.kick:
		default:
			t.Errorf("%s: the writer was not woken", what)
		}
		takeAll(in)
	}
}

// ended is a stream that the peer has closed before the reader noticed.
type ended struct {
	silent
	t *testing.T
}

func (ended) Over() bool { return true }

func (e ended) Write([]byte) error {
	e.t.Error("wrote to a closed stream")
	return nil
}

// A call that finds the stream closed was never sent, so it can be retried.
func TestRule_S41_NoWriteToAClosedStream(t *testing.T) {
	c := New(Config{Node: "a", Directory: emptyDirectory{}})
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

// silent is a stream that discards writes and receives nothing.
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

// Fuzz seeds: length-prefixed frames.
func queueFrame(frames ...[]byte) (all []byte) {
	for _, p := range frames {
		all = append(append(all, byte(len(p))), p...)
	}
	return all
}

// each calls f with each frame of b until f fails.
func each(b []byte, f func([]byte) error) {
	for len(b) > 0 {
		n := min(int(b[0]), len(b)-1)
		if f(b[1:1+n]) != nil {
			return
		}
		b = b[1+n:]
	}
}

// No input from a peer can crash the node.
func FuzzReceiverFrames(f *testing.F) {
	b := actor.New("fuzz", func(*actor.Context, struct{}) (int, error) { return 0, nil })
	actor.OnCall(b, sum, func(_ *actor.Context, _ int, all []int) (n int, _ error) { return len(all), nil })
	actor.OnCast(b, seen, func(*actor.Context, int, map[string]any) error { return nil })
	registry := actor.NewRegistry()
	registry.Register(b)
	c := New(Config{Node: "b"})
	f.Cleanup(c.Close)
	c.Use(actor.NewSystem(actorhost.Options{Node: "b", Registry: registry, Router: c}))
	f.Cleanup(c.system.Close)
	key := actor.Key{Supervisor: "s", Child: "w"}
	if err := c.system.Spawn(actorhost.Spec{Key: key, Incarnation: 1, Behavior: "fuzz"}); err != nil {
		f.Fatal(err)
	}
	to := c.system.Ref("s", "w")
	woken, release, err := c.system.Woken(to)
	if err != nil {
		f.Fatal(err)
	}
	<-woken
	release()
	call := request{id: 1, left: time.Second, chain: []actorhost.Hop{{Key: key, Incarnation: 2}}, value: value{wire: []byte{8, 1, 3, 2}}}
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
	c := New(Config{Node: "a", Directory: emptyDirectory{}})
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
			t.Error("a call was dropped without a result")
		}
	})
}

// emptyDirectory is an empty Directory.
type emptyDirectory struct{ Directory }

func (emptyDirectory) Known(actor.Key) (Place, bool)       { return Place{}, false }
func (emptyDirectory) Missed(actor.Key, actor.Incarnation) {}
func (emptyDirectory) ClosedErr() error                    { return actor.ErrClosed }
