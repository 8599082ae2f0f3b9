package fsm

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"
	"sort"

	sup "github.com/supnode/supnode/supervisor"
)

// history keeps the newest lifecycle events, encoded, in chunks; whole chunks are dropped from its old
// end. A chunk's bytes are only ever appended to, so a snapshot can share them.
type history struct {
	newest uint64
	chunks []chunk
	size   int64

	scratch []byte    // reused to encode events
	event   sup.Event // reused so that events do not escape to the heap
}

// chunk is a run of events with consecutive ids, each preceded by its length as a uvarint.
type chunk struct {
	First uint64 `cbor:"1,keyasint"`
	Count uint64 `cbor:"2,keyasint"`
	Data  []byte `cbor:"3,keyasint"`
}

// add appends an event's encoding; its id is newest+1. At most limit bytes are kept, but always the last chunk.
func (h *history) add(encoded []byte, limit int64) {
	if limit <= 0 {
		limit = defaultHistory
	}
	// The size of a full chunk; dropping one loses at most an eighth of the history.
	full := min(maxHistoryChunk, int(limit/8))
	h.newest++
	if n := len(h.chunks); n == 0 || len(h.chunks[n-1].Data)+len(encoded) > full {
		h.chunks = append(h.chunks, chunk{First: h.newest, Data: make([]byte, 0, min(int64(full), h.size))})
	}
	c := &h.chunks[len(h.chunks)-1]
	before := len(c.Data)
	c.Data = binary.AppendUvarint(c.Data, uint64(len(encoded)))
	c.Data = append(c.Data, encoded...)
	c.Count++
	h.size += int64(len(c.Data) - before)
	for h.size > limit && len(h.chunks) > 1 {
		h.dropOldest()
	}
}

func (h *history) dropOldest() {
	h.size -= int64(len(h.chunks[0].Data))
	h.chunks[0] = chunk{}
	h.chunks = h.chunks[1:]
}

// dropSoundChunk drops the oldest chunk unless it is the only one, or State.checkHistory has to report it.
func (h *history) dropSoundChunk() {
	if len(h.chunks) < 2 {
		return
	}
	oldest := h.chunks[0]
	if n := oldest.countEvents(); n > 0 && n == oldest.Count && oldest.First+n == h.chunks[1].First {
		h.dropOldest()
	}
}

func (c chunk) countEvents() (n uint64) {
	for range c.all() {
		n++
	}
	return n
}

// oldest is the id of the oldest event kept, or newest+1.
func (h *history) oldest() uint64 {
	if len(h.chunks) == 0 {
		return h.newest + 1
	}
	return h.chunks[0].First
}

// after returns at most limit events with IDs above since.
func (h *history) after(since uint64, limit int) []sup.Event {
	if since >= h.newest || limit <= 0 {
		return nil
	}
	events := make([]sup.Event, 0, min(uint64(limit), h.newest-since, h.newest+1-h.oldest()))
	for e := range h.from(since) {
		events = append(events, e)
		if len(events) == cap(events) {
			break
		}
	}
	return events
}

// from iterates over the existing events with IDs above since. Appending meanwhile is safe.
func (h *history) from(since uint64) iter.Seq[sup.Event] { return h.mentioning(nil, since, h.newest) }

// mentioning is like from, but ends with the ID last, and decodes only the events that contain a text.
func (h *history) mentioning(text []byte, since, last uint64) iter.Seq[sup.Event] {
	first := sort.Search(len(h.chunks), func(i int) bool { return h.chunks[i].First+h.chunks[i].Count > since+1 })
	chunks := slices.Clone(h.chunks[first:])
	return func(yield func(sup.Event) bool) {
		var e sup.Event // allocated once
		for _, c := range chunks {
			id := c.First
			for encoded := range c.all() {
				if id > last {
					return
				}
				if id > since && bytes.Contains(encoded, text) {
					e = sup.Event{}
					if err := decMode.Unmarshal(encoded, &e); err != nil {
						panic("fsm: history: an event does not decode: " + err.Error())
					}
					if !yield(e) {
						return
					}
				}
				id++
			}
		}
	}
}

// all yields the encoded events of a chunk.
func (c chunk) all() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for data := c.Data; len(data) > 0; {
			n, k := binary.Uvarint(data)
			if k <= 0 || n > uint64(len(data)-k) {
				panic("fsm: history: a chunk is torn")
			}
			if !yield(data[k : k+int(n)]) {
				return
			}
			data = data[k+int(n):]
		}
	}
}
