package daemon

import (
	"bytes"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestBlockedLogDropsAndCountsLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		q := &logQueue{out: w}
		q.dropped = func(lines int) { fmt.Fprintf(q, "dropped %d", lines) }
		const size, kept = 1 << 10, 1 + maxQueuedLog>>10
		began := time.Now()
		for range kept + 7 {
			q.Write(make([]byte, size))
		}
		if took := time.Since(began); took != logWait {
			t.Errorf("logging waited for %s", took)
		}
		go func() {
			q.flush()
			w.Close()
		}()
		all, _ := io.ReadAll(r)
		if want := append(make([]byte, kept*size), "dropped 7"...); !bytes.Equal(all, want) {
			t.Errorf("the log has %d bytes and ends with %q, want %d bytes", len(all), bytes.TrimLeft(all, "\x00"), len(want))
		}
	})
}
