package mux

import (
	"encoding/binary"
	"sync"
	"time"
)

// resetGrace is how long the data of a stream that the client has reset may still be delivered.
const resetGrace = 2 * time.Second

// resetWatcher finds the resets in a carrier's incoming frames. yamux reports one only to a reader or
// writer, and a stream has neither after its EOF or while its target is not reading.
type resetWatcher struct {
	streams sync.Map // stream ID → func(), which aborts it

	header  [12]byte // version, type, flags, stream ID and length
	filled  int
	payload int64 // the bytes that remain of a data frame
}

// scan takes the next bytes of the carrier.
func (w *resetWatcher) scan(b []byte) {
	const typeData, flagReset = 0, 8
	for len(b) > 0 {
		skip := min(w.payload, int64(len(b)))
		w.payload -= skip
		n := copy(w.header[w.filled:], b[skip:])
		b = b[int(skip)+n:]
		if w.filled += n; w.filled < len(w.header) {
			return
		}
		w.filled = 0
		if w.header[1] == typeData {
			w.payload = int64(binary.BigEndian.Uint32(w.header[8:]))
		}
		if w.header[3]&flagReset == 0 {
			continue
		}
		if abort, ok := w.streams.LoadAndDelete(binary.BigEndian.Uint32(w.header[4:])); ok {
			time.AfterFunc(resetGrace, abort.(func()))
		}
	}
}
