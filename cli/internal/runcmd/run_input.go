package runcmd

import (
	"bufio"
	"io"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/poll"
)

const (
	// inputGrace is how long a job's start waits for the first byte of a pipe.
	inputGrace = 200 * time.Millisecond
	// inputIdleTimeout is how long its stdin then stays open without a byte. ssh and CI runners leave an
	// idle pipe open, which must not make a job hang.
	inputIdleTimeout = 5 * time.Second
)

// jobInput is the stdin of a job.
type jobInput struct {
	from   *bufio.Reader
	peeked chan struct{} // closed once from has data or has ended
	empty  bool          // valid after peeked
	// demanded is set by -i. The job then waits for the first byte indefinitely.
	demanded bool
	// keepOpen is set by --from, whose input is often a dump that is slow to begin. The job's stdin
	// is then never closed early.
	keepOpen bool
	onIdle   func()      // called when from has neither data nor an end after inputIdleTimeout
	passed   atomic.Bool // the job has been offered data
}

// newJobInput begins to read in, unless it is a terminal that was not asked for. As a read cannot be
// interrupted, one may be pending until the process exits.
func newJobInput(in io.Reader, demanded bool) *jobInput {
	j := &jobInput{from: bufio.NewReader(in), peeked: make(chan struct{}), demanded: demanded, onIdle: func() {}}
	if in == nil || isTerminalInput(in) && !demanded {
		j.empty = true
		close(j.peeked)
		return j
	}
	go func() {
		_, err := j.from.Peek(1) // nohup, for one, leaves a stdin that cannot be read
		j.empty = err != nil
		close(j.peeked)
	}()
	return j
}

// await reports whether the input has data or has ended within wait.
func (j *jobInput) await(wait time.Duration) bool {
	if poll.IsClosed(j.peeked) {
		return true
	}
	select {
	case <-j.peeked:
		return true
	case <-time.After(wait):
		return false
	}
}

func (j *jobInput) hasData(wait time.Duration) bool { return j.await(wait) && !j.empty }

func (j *jobInput) Read(p []byte) (int, error) {
	if !j.demanded && !j.await(inputIdleTimeout) {
		j.onIdle()
		if !j.keepOpen {
			return 0, io.EOF
		}
	}
	if <-j.peeked; j.empty {
		return 0, io.EOF
	}
	j.passed.Store(true)
	return j.from.Read(p)
}
