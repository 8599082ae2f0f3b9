//go:build linux

package guardian

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/supnode/supnode/internal/console"
	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// attachWithin is how long the streams of a started command wait for their client.
const attachWithin = 15 * time.Second

// inputCutOff is the exit detail of a command that would otherwise take a part of its input for all.
const inputCutOff = "its client was lost before the end of its input"

var (
	errNotAttachable = errors.New("the command is not waiting for a client")
	errDetached      = errors.New("the node has closed the connection")
)

// An attachment holds the streams of a command with attach for one client. The output reaches the
// log in any case, so the command can outlive the client.
type attachment struct {
	required     bool
	stdin, input *os.File             // the command's end of the pipe, and ours
	streams      chan console.Streams // yields the client's streams, or is closed if none comes
	over         chan struct{}        // closed when the task has finished
	quit         <-chan struct{}      // the runner's

	// Owned by the event loop.
	decided bool // streams has been written or closed
	detach  func()
}

// prepareAttachment gives a command a terminal, or pipes for stdin and stderr.
func (r *Runner) prepareAttachment(o *output, p Program) (err error) {
	var stdin, input *os.File
	if p.Terminal != "" {
		stdin, input, err = o.useTerminal(p.Terminal)
	} else {
		if o.stderr, err = newOutput(noLog{o}, o.tail.mask); err != nil {
			return err
		}
		stdin, input, err = os.Pipe()
	}
	if err == nil {
		o.client = &attachment{
			required: p.Attach == sup.AttachRequired, stdin: stdin, input: input, detach: func() {},
			streams: make(chan console.Streams, 1), over: make(chan struct{}), quit: r.quit,
		}
	}
	return err
}

// useTerminal replaces the pipe of an output by a terminal, and returns further descriptors of both ends.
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

// streamsOf returns the descriptors that a spawn needs besides its output (see wire.Spawn.Streams).
func (r *Runner) streamsOf(c *task) []int {
	a := c.output.client
	if a == nil {
		return nil
	}
	if !a.required && !feature.Attach.In(r.guardian.version) {
		r.abandonAttachment(c)
		return nil
	}
	c.ready.Streams, c.ready.Terminal = true, c.output.stderr == nil
	if c.ready.Terminal {
		return []int{c.output.write, c.output.write}
	}
	return []int{int(a.stdin.Fd()), c.output.stderr.write}
}

// expectClient bounds the wait for the client, which learns of the start only now.
func (r *Runner) expectClient(c *task) {
	if c.output.client != nil {
		time.AfterFunc(attachWithin, func() { r.inLoop(func() { r.abandonAttachment(c) }) })
	}
}

// abandonAttachment stops waiting for a client that has not come yet.
func (r *Runner) abandonAttachment(c *task) {
	if a := c.output.client; a != nil && !a.decided {
		a.decided = true
		close(a.streams)
		if a.required {
			r.cutOff(c)
		} else {
			a.input.Close()
		}
	}
}

func (r *Runner) cutOff(c *task) { r.touch(c.id(), func(c *task) { c.kill = inputCutOff }) }

// releaseAttachment is called once, when the command's processes are gone.
func (r *Runner) releaseAttachment(c *task) {
	if a := c.output.client; a != nil {
		r.abandonAttachment(c)
		a.input.Close()
		close(a.over)
	}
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

// Attach connects the pipes of a client to an incarnation with attach, until it has exited and its
// output has been copied. After an error the command continues, unless its input was incomplete.
func (r *Runner) Attach(ctx context.Context, k sup.Key, inc sup.Incarnation, s console.Streams) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var c *task
	var number uint64
	r.inLoop(func() {
		found := r.findTask(k, inc)
		if found == nil || found.phase < runs || found.output.client == nil || found.output.client.decided {
			return
		}
		r.loop.last++
		c, number = found, r.loop.last
		r.loop.attached[number] = cancel
		c.output.client.decided, c.output.client.detach = true, cancel
		c.output.client.streams <- s
	})
	if c == nil {
		return errNotAttachable
	}
	defer r.inLoop(func() { delete(r.loop.attached, number) })
	r.mu.Lock()
	defer context.AfterFunc(r.leased, cancel)() // a client that does not read must not delay the fence
	r.mu.Unlock()

	a, complete := c.output.client, make(chan bool, 1)
	go func() {
		_, err := io.Copy(a.input, s.Files[0])
		if err == nil {
			a.input.Close()
		}
		complete <- !errors.Is(err, os.ErrDeadlineExceeded) // the command need not read all its input
	}()
	if c.output.stderr == nil {
		go func() { // it ends with the client's session
			for size := range s.Resized {
				console.Resize(a.input, size)
			}
		}()
	}
	for _, done := range []chan struct{}{a.over, c.output.ended} {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
	detached := ctx.Err() != nil
	for _, f := range append(s.Files[:], a.input) {
		_ = f.SetDeadline(time.Now())
	}
	if !<-complete && detached {
		r.cutOff(c)
		select { // a restart in place, which would close the input, waits for this
		case <-a.over:
		case <-r.done:
		}
	}
	if detached {
		return errDetached
	}
	return nil
}
