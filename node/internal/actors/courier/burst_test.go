package courier

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/poll"
)

// recordingStream is a stream that reports each write and its size.
type recordingStream struct {
	silent
	wrote chan int
}

func (s recordingStream) Write(b []byte) error {
	s.wrote <- len(b)
	return nil
}

// After a burst, casts are batched into larger writes. Urgent frames and isolated casts are not
// delayed.
func TestBurstOfCastsIsBatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(Config{Node: "a", Directory: emptyDirectory{}})
		defer c.Close()
		l, conn, r := newPeerConn(c, target{"b", ""}), recordingStream{wrote: make(chan int, 1000)}, &route{}
		l.conn, l.runs = conn, true
		broken, done := make(chan error, 1), make(chan struct{})
		go func() {
			defer close(done)
			_ = l.write(conn, broken)
		}()
		cast := func(n int) { // simulate a write in progress to form one batch
			t.Helper()
			held := func(writing bool) {
				l.mu.Lock()
				l.writing = writing
				l.mu.Unlock()
			}
			held(true)
			for range n {
				if err := l.cast(t.Context(), r, &message{to: actor.RefTo("s", "w"), typ: "x", value: value{wire: make([]byte, 20)}}); err != nil {
					t.Fatal(err)
				}
				l.mu.Lock()
				r.window.taken = r.window.sent
				l.mu.Unlock()
			}
			held(false)
			poll.Notify(l.kick)
		}
		takes := func(what string, want time.Duration) {
			t.Helper()
			began := time.Now()
			<-conn.wrote
			if d := time.Since(began); d != want {
				t.Errorf("%s is written after %s; want %s", what, d, want)
			}
		}
		cast(manyCasts)
		takes("a crowd", 0)
		synctest.Wait()
		cast(1)
		takes("what follows", moreCasts)
		synctest.Wait()
		cast(1)
		takes("a cast alone", 0)

		cast(manyCasts)
		takes("a crowd", 0)
		synctest.Wait()
		cast(fullWrite / 20)
		takes("a full write", 0)
		synctest.Wait()
		cast(1)
		go func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, _ = l.call(ctx, r, &message{to: actor.RefTo("s", "w"), typ: "x", value: value{wire: []byte{0}},
				wait: &pendingCall{done: make(chan struct{}, 1)}}) // created inside the synctest bubble
		}()
		takes("what somebody waits for", 0)
		time.Sleep(2 * time.Second)
		broken <- errOver
		<-done
	})
}
