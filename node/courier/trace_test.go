package courier

import (
	"bytes"
	"testing"
	"time"
)

// A peer of an earlier release closes the stream at an unknown frame.
func TestOlderPeerGetsNoTraceFrames(t *testing.T) {
	queue := func(trace string) []byte {
		l := newPeerConn(New(Config{}), target{})
		l.runs = true
		m := &message{typ: "note", trace: trace, value: value{wire: []byte{0}}}
		before := l.put(&window{}, m, 0, time.Time{})
		if !bytes.Contains(l.out, []byte(trace)) {
			t.Error("the trace was dropped before the peer's release was known")
		}
		if before != nil || l.open(silent{}) != nil || l.put(&window{}, m, 0, time.Time{}) != nil {
			t.Fatal("cannot queue the casts")
		}
		return l.out
	}
	if got, want := queue("traceparent=00"), queue(""); !bytes.Equal(got, want) {
		t.Errorf("got the frames %q, want %q", got, want)
	}
}
