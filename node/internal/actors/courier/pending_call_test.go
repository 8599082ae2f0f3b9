package courier

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/rpc"
)

// describeCalls lists the calls, their traces and their cancellations in a batch of frames.
func describeCalls(frames []byte) (list []string) {
	for len(frames) > 0 {
		var p frame
		p.b, frames = rpc.CutParcel(frames)
		switch p.byte() {
		case frameTrace:
			list = append(list, string(p.b))
		case frameCall:
			list = append(list, fmt.Sprint("call ", p.uint()))
		case frameCancel:
			list = append(list, fmt.Sprint("cancel ", p.uint()))
		}
	}
	return list
}

// A call counts as unsent only if no peer can ever see it, whatever that peer does with deadlines.
func TestRule_S41_CallThatEndsInTheQueueIsNeverWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(Config{Node: "a", Directory: emptyDirectory{}})
		defer c.Close()
		l := newPeerConn(c, target{"b", ""})
		l.runs = true // it is dialing
		r := &route{peerConn: l}
		call := func(ctx context.Context, trace string, timeout time.Duration) <-chan error {
			m := &message{to: actor.RefTo("s", "w"), typ: "x", trace: trace, deadline: time.Now().Add(timeout)}
			m.wire = []byte{0}
			result := make(chan error, 1)
			go func() {
				_, err := l.call(ctx, r, m)
				result <- err
			}()
			time.Sleep(time.Millisecond) // keeps the calls in order
			return result
		}
		take := func() []string {
			l.mu.Lock()
			defer l.mu.Unlock()
			out := l.take()
			defer l.written(out)
			return describeCalls(out)
		}

		ctx, cancel := context.WithCancel(t.Context())
		expired := call(t.Context(), "first", time.Second)
		patient := call(t.Context(), "second", time.Minute)
		canceled := call(ctx, "third", time.Minute)
		cancel()
		for name, result := range map[string]<-chan error{"expired": expired, "canceled": canceled} {
			if err := <-result; !errors.Is(err, errUnsent) {
				t.Errorf("the %s call returned %v, want errUnsent", name, err)
			}
		}
		if diff := cmp.Diff([]string{"second", "call 2"}, take()); diff != "" {
			t.Errorf("the first batch (-want +got):\n%s", diff)
		}

		if err := <-patient; err != actor.ErrTimeout {
			t.Errorf("the call that was written returned %v, want ErrTimeout", err)
		}
		if diff := cmp.Diff([]string{"cancel 2"}, take()); diff != "" {
			t.Errorf("the second batch (-want +got):\n%s", diff)
		}

		newest := call(t.Context(), "fourth", time.Second)
		take()
		if err := <-newest; err != actor.ErrTimeout {
			t.Errorf("the last call of a written batch returned %v, want ErrTimeout", err)
		}
	})
}
