//go:build linux

package guardian

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/secret"
	"github.com/supnode/supnode/internal/stream/console"
	"github.com/supnode/supnode/node/internal/guardian/internal/logstore"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// drainFor and drainBytes limit the reading of an exited command's remaining output. Only an
// unrelated process that received the pipe can keep it open or full.
const drainFor, drainBytes = time.Second, 4 << 20

// An output is the pipe from a command's stdout and stderr to its log.
type output struct {
	read    *os.File
	write   int // the command's end, -1 once it is handed over; blocking, as commands expect
	log     outputLog
	tail    outputTail    // valid after pump returns
	ended   chan struct{} // closed when pump returns
	exited  atomic.Bool   // finish was called
	gate    sync.Locker   // held while output is read and passed to the log
	eof     bool          // pump reads no more; guarded by gate
	policy  sup.LogPolicy
	relayed atomic.Bool // a client receives the output

	// Only a command with attach or with log: split has these. stderr is then a second pipe that passes its data to record.
	stderr *output
	client *attachment // with attach
	stdin  *os.File    // without attach; the guardian takes stderr only together with stdin
	mu     sync.Mutex  // guards log and tail, to which the goroutines of both pipes write
}

// outputLog receives a command's output. Write never fails and blocks for a bounded time. It is not
// called after Release.
type outputLog interface {
	io.Writer
	Release()
}

func newOutput(log outputLog, mask secret.Mask) (*output, error) {
	var ends [2]int
	if err := unix.Pipe2(ends[:], unix.O_CLOEXEC); err != nil {
		log.Release()
		return nil, os.NewSyscallError("pipe2", err)
	}
	if err := unix.SetNonblock(ends[0], true); err != nil {
		unix.Close(ends[0])
		unix.Close(ends[1])
		log.Release()
		return nil, os.NewSyscallError("fcntl", err)
	}
	return outputFrom(os.NewFile(uintptr(ends[0]), "output"), ends[1], log, mask), nil
}

func outputFrom(read *os.File, write int, log outputLog, mask secret.Mask) *output {
	return &output{read: read, write: write, log: log, tail: outputTail{mask: mask}, ended: make(chan struct{}), gate: new(sync.Mutex)}
}

// closeWriteEnd closes this process's copy of the pipe's write end.
func (o *output) closeWriteEnd() {
	if o.write >= 0 {
		unix.Close(o.write)
		o.write = -1
	}
	if o.stderr != nil {
		o.stderr.closeWriteEnd()
	}
	if o.client != nil {
		o.client.stdin.Close()
	}
	if o.stdin != nil {
		o.stdin.Close()
	}
}

// split gives a command without a client a pipe for stderr, and a stdin that has ended or never does.
func (o *output) split(stdinOpen bool) (err error) {
	if o.stderr, err = newOutput(stderrOf{o}, o.tail.mask); err != nil {
		return err
	}
	read, write, err := os.Pipe()
	if err != nil {
		return err
	}
	defer write.Close()
	if o.stdin = read; stdinOpen { // the command is its own writer
		defer read.Close()
		o.stdin, err = os.OpenFile(fmt.Sprint("/proc/self/fd/", read.Fd()), os.O_RDWR, 0)
	}
	return err
}

// discard undoes newOutput for a command that never started.
func (o *output) discard() {
	o.closeWriteEnd()
	o.read.Close()
	o.log.Release()
	if o.stderr != nil {
		o.stderr.discard()
	}
	if o.client != nil {
		o.client.input.Close()
	}
}

// setProbed tells the tail whether readiness probes are running. o may be nil.
func (o *output) setProbed(probed bool) {
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.tail.probed && !probed {
		o.tail.probed = false
		o.tail.add(nil)
		o.tail.text = bytes.Clone(o.tail.text) // frees the longer buffer
	}
	o.tail.probed = probed
}

// waitTail drains the pipe of an exited command and returns its last output.
func (o *output) waitTail() *outputTail {
	o.finish()
	<-o.ended
	return &o.tail
}

// finish makes pump return soon.
func (o *output) finish() {
	o.exited.Store(true)
	_ = o.read.SetReadDeadline(time.Now().Add(drainFor))
	if o.stderr != nil {
		o.stderr.finish()
	}
}

var readBuffers = sync.Pool{New: func() any { b := make([]byte, 32<<10); return &b }}

// pump copies output to the log, and to the client if there is one, until EOF.
func (o *output) pump() {
	defer close(o.ended)
	defer o.log.Release()
	stdout, stderr := o.client.await()
	if o.client != nil && o.exited.Load() {
		o.finish() // renews the read deadline, which may have passed during the wait for the client
	}
	if o.policy == sup.LogUnattached && stdout != io.Discard {
		o.relayed.Store(true)
		stdout, stderr = logAfterLoss{stdout, o, o}, logAfterLoss{stderr, o, stderrOf{o}}
	}
	var other sync.WaitGroup
	defer other.Wait()
	if o.stderr != nil {
		other.Go(func() { o.stderr.copyAll(stderr) })
	}
	o.copyAll(stdout)
}

// copyAll copies one pipe. It holds no buffer while idle.
func (o *output) copyAll(client io.Writer) {
	defer o.read.Close()
	raw, err := o.read.SyscallConn()
	if err != nil {
		return
	}
	bytesAfterExit := 0
	_ = raw.Read(func(fd uintptr) (done bool) {
		buffer := readBuffers.Get().(*[]byte)
		defer readBuffers.Put(buffer)
		for bytesAfterExit < drainBytes && !o.eof { // the deadline applies only while the pipe is empty
			n, err := o.copyOnce(int(fd), *buffer)
			if errors.Is(err, unix.EAGAIN) {
				return false
			}
			if n > 0 {
				_, _ = client.Write((*buffer)[:n]) // outside the gate, as it may block until the client is detached
			}
			if n > 0 && o.exited.Load() {
				bytesAfterExit += n
			}
		}
		return true
	})
}

// copyOnce passes the result of one read to the log.
func (o *output) copyOnce(fd int, buffer []byte) (int, error) {
	o.gate.Lock()
	defer o.gate.Unlock()
	n, err := unix.Read(fd, buffer)
	if n > 0 {
		_, _ = o.Write(buffer[:n])
	} else if !errors.Is(err, unix.EINTR) && !errors.Is(err, unix.EAGAIN) {
		o.eof = true
	}
	return n, err
}

// logAfterLoss writes to a client. Once that is gone, the output goes to the log again.
type logAfterLoss struct {
	client io.Writer
	output *output
	log    io.Writer
}

func (w logAfterLoss) Write(p []byte) (int, error) {
	n, err := w.client.Write(p)
	if err != nil && w.output.relayed.Swap(false) {
		_, _ = w.log.Write(p[n:])
	}
	return n, err
}

func (o *output) Write(p []byte) (int, error) {
	if o.stderr == nil {
		return o.record(p, logstore.Merged)
	}
	return o.record(p, logstore.Stdout)
}

// record passes the output of a stream to the tail and the log.
func (o *output) record(p []byte, stream logstore.Stream) (int, error) {
	if o.policy == sup.LogNone || o.relayed.Load() {
		return len(p), nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.tail.add(p)
	if log, keepsStreams := o.log.(*logstore.Writer); keepsStreams {
		return log.Stream(stream).Write(p)
	}
	return o.log.Write(p)
}

// stderrOf is the log of a command's second pipe.
type stderrOf struct{ output *output }

func (s stderrOf) Write(p []byte) (int, error) { return s.output.record(p, logstore.Stderr) }
func (stderrOf) Release()                      {}

// noLog passes output to a writer that needs no release.
type noLog struct{ io.Writer }

func (noLog) Release() {}

// An attachment holds the streams of a command with attach for one client. The command can outlive
// the client, because its output then still reaches the log.
type attachment struct {
	required     bool
	stdin, input *os.File             // the command's end of the pipe, and ours
	streams      chan console.Streams // yields the client's streams, or is closed if none comes
	finished     chan struct{}        // closed when the task has finished
	quit         <-chan struct{}      // the runner's

	// Owned by the event loop.
	decided bool // streams has been written or closed
	detach  func()
}

// await returns where to copy the output, once that is known.
func (a *attachment) await() (stdout, stderr io.Writer) {
	if a != nil {
		select {
		case s, attached := <-a.streams:
			if attached {
				return s.Files[1], s.Files[2]
			}
		case <-a.quit:
		}
	}
	return io.Discard, io.Discard
}

// useTerminal replaces the pipe of an output by a terminal, and returns both ends: replica is the
// command's stdin, and primary takes the client's input.
func (o *output) useTerminal(initialSize string) (replica, primary *os.File, err error) {
	if primary, replica, err = console.OpenTerminal(); err != nil {
		return nil, nil, err
	}
	var size console.Size
	_, _ = fmt.Sscanf(initialSize, "%dx%d", &size.Columns, &size.Rows) // it has been validated
	console.Resize(primary, size)
	read, err := unix.FcntlInt(primary.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err == nil {
		err = errors.Join(unix.SetNonblock(read, true), unix.Dup3(int(replica.Fd()), o.write, unix.O_CLOEXEC)) // Fd makes a file blocking
		o.read.Close()
		o.read = os.NewFile(uintptr(read), "terminal")
	}
	if err != nil {
		primary.Close()
		replica.Close()
	}
	return replica, primary, err
}
