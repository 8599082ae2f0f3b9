//go:build linux

package logstore

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/hashicorp/go-hclog"
	sup "github.com/supnode/supnode/supervisor"
)

func TestLogKeepsStreamsApart(t *testing.T) {
	key, random := sup.Key{Supervisor: "job", Child: "main"}, rand.New(rand.NewPCG(1, 2))
	l := NewLogs(t.TempDir(), LogConfig{MaxSize: 200 << 10, MaxFiles: 10}, hclog.NewNullLogger())
	defer Wait(l)
	log, want := OpenWriter(l, key), map[Stream][]byte{}
	for range 300 { // several pages and files, with changes of the stream within lines
		stream, text := Stdout+Stream(random.IntN(2)), make([]byte, 1+random.IntN(4000))
		for i := range text {
			text[i] = byte(random.IntN(256))
		}
		_, _ = log.Stream(stream).Write(text)
		want[stream] = append(want[stream], text...)
	}
	log.Release()
	got := map[Stream][]byte{}
	for q, more := (LogRead{Key: key, Lines: -1}), true; more; {
		p, err := l.Read(t.Context(), q)
		if err != nil || !p.Split {
			t.Fatalf("Read returned Split = %t and %v, want the streams", p.Split, err)
		}
		done := 0
		for _, part := range p.Stderr {
			got[Stdout] = append(got[Stdout], p.Data[done:part[0]]...)
			got[Stderr] = append(got[Stderr], p.Data[part[0]:part[1]]...)
			done = part[1]
		}
		got[Stdout] = append(got[Stdout], p.Data[done:]...)
		q.From, more = p.Next, p.More
	}
	for stream := range want {
		if !bytes.Equal(got[stream], want[stream]) {
			t.Errorf("stream %d has %d bytes, want the %d that were written", stream, len(got[stream]), len(want[stream]))
		}
	}

	log = OpenWriter(l, key)
	_, _ = log.Write([]byte("merged\n"))
	log.Release()
	if p, err := l.Read(t.Context(), LogRead{Key: key, Lines: 2}); err != nil || p.Split {
		t.Errorf("Read of merged output returned Split = %t and %v, want no streams", p.Split, err)
	}
}
