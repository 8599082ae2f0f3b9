package fsm

import (
	"fmt"
	"iter"
	"sync"
)

// A batch ends at either bound.
const maxBatchFrames, maxBatchBytes = 2048, 256 << 10

// decodedFrame is a frame of a snapshot. Children are decoded in advance, since they are most of a large one.
type decodedFrame struct {
	kind  frameKind
	body  []byte
	child *Child
	err   error
}

// frameBatch holds consecutive frames, which one goroutine decodes.
type frameBatch struct {
	frames   []decodedFrame
	bodies   []byte
	decoding sync.WaitGroup
}

// frames yields the remaining frames in order. The last is a frameEnd with the right checksum, or has an
// error. A body is valid until the next frame. While the caller handles one batch, other goroutines decode
// the next batches, whose number is at most ahead.
func (f *frameReader) frames(ahead int) iter.Seq[decodedFrame] {
	return func(yield func(decodedFrame) bool) {
		ring := make([]frameBatch, ahead+1)
		defer func() {
			for i := range ring {
				ring[i].decoding.Wait()
			}
		}()
		more := true
		for read, done := 0, 0; more || done < read; done++ { // the batches that have been read, and yielded
			for ; more && read-done < len(ring); read++ {
				b := &ring[read%len(ring)]
				more = b.read(f)
				b.decoding.Go(b.decode)
			}
			b := &ring[done%len(ring)]
			b.decoding.Wait()
			for _, frame := range b.frames {
				if !yield(frame) {
					return
				}
			}
		}
	}
}

// read replaces the frames of b, and reports whether more follow.
func (b *frameBatch) read(f *frameReader) bool {
	b.frames, b.bodies = b.frames[:0], b.bodies[:0]
	for len(b.frames) < maxBatchFrames && len(b.bodies) < maxBatchBytes {
		sum := f.sum.Sum32() // the checksum in a frameEnd covers the bytes before that frame
		kind, body, err := f.frame()
		if kind == frameEnd {
			err = verifyEnd(body, sum)
		}
		start := len(b.bodies)
		b.bodies = append(b.bodies, body...)
		b.frames = append(b.frames, decodedFrame{kind: kind, body: b.bodies[start:], err: err})
		if err != nil || kind == frameEnd {
			return false
		}
	}
	return true
}

func verifyEnd(body []byte, sum uint32) error {
	var want uint32
	if err := decMode.Unmarshal(body, &want); err != nil || want != sum {
		return fmt.Errorf("snapshot has checksum %08x instead of %08x: %w", sum, want, ErrCorrupt)
	}
	return nil
}

func (b *frameBatch) decode() {
	for i := range b.frames {
		if frame := &b.frames[i]; frame.kind == frameChild {
			frame.child, frame.err = decodeChild(frame.body)
		}
	}
}

func decodeChild(body []byte) (c *Child, err error) {
	defer recoverAsCorrupt(&err)
	c = new(Child)
	// Unmarshal would first check that c is zero, which doubles the page faults of fresh memory.
	if err := decMode.UnmarshalReusing(body, c); err != nil {
		return nil, fmt.Errorf("snapshot: %w (%w)", ErrCorrupt, err)
	}
	return c, nil
}

// recoverAsCorrupt is deferred, because a malformed snapshot can panic despite a valid checksum.
func recoverAsCorrupt(err *error) {
	if wrong := recover(); wrong != nil {
		*err = fmt.Errorf("snapshot is inconsistent: %v: %w", wrong, ErrCorrupt)
	}
}
