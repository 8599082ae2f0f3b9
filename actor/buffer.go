package actor

import "sync"

// buffer holds the messages of a mailbox. An idle cell has no buffer.
type buffer struct {
	s      []envelope
	remote []remoteShare
}

// remoteShare counts the buffered messages that came from one other node.
type remoteShare struct {
	*Room
	n int
}

// buffers recycles mailbox buffers. A few large ones bypass the sync.Pool, because regrowing them
// after every garbage collection would cost more than handling their messages.
type buffers struct {
	pool  sync.Pool // of *buffer
	large chan *buffer
}

const (
	largeBuffer = 1 << 10 // minimum capacity of a large buffer
	fewMessages = 1 << 6  // smaller batches are copied instead of taking a large buffer
	keptBuffers = 8       // large buffers retained
)

func newBuffers() buffers { return buffers{large: make(chan *buffer, keptBuffers)} }

func (b *buffers) get() *buffer {
	if f, ok := b.pool.Get().(*buffer); ok {
		return f
	}
	return &buffer{s: make([]envelope, 0, 4)}
}

// getLarge returns a buffer for a large batch.
func (b *buffers) getLarge() *buffer {
	select {
	case f := <-b.large:
		return f
	default:
		return &buffer{s: make([]envelope, 0, largeBuffer)}
	}
}

// put recycles f, which may be nil.
func (b *buffers) put(f *buffer) {
	if f == nil {
		return
	}
	f.empty()
	if n := cap(f.s); n >= largeBuffer && n <= 16*largeBuffer {
		select {
		case b.large <- f:
			return
		default:
		}
	}
	b.pool.Put(f)
}

func (f *buffer) empty() {
	clear(f.s)
	f.s = f.s[:0]
}

// releaseCredits lets remote senders reuse the mailbox space of the buffered messages.
func (f *buffer) releaseCredits() {
	for _, x := range f.remote {
		x.took(x.n)
	}
	clear(f.remote)
	f.remote = f.remote[:0]
}
