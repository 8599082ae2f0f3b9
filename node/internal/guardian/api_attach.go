//go:build linux

package guardian

import (
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/supnode/supnode/internal/stream/console"
	sup "github.com/supnode/supnode/supervisor"
)

var (
	errNotAttachable = errors.New("the command is not waiting for a client")
	errDetached      = errors.New("the node has closed the connection")
)

// Attach connects the pipes of a client to an incarnation whose spec sets attach, until the command has
// exited and its output has been copied. After an error the command continues, unless its input was
// incomplete.
func (r *Runner) Attach(ctx context.Context, k sup.Key, inc sup.Incarnation, s console.Streams) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t, number := r.claimAttachment(k, inc, s, cancel)
	if t == nil {
		return errNotAttachable
	}
	defer r.inLoop(func() { delete(r.loop.attached, number) })
	r.mu.Lock()
	defer context.AfterFunc(r.leased, cancel)() // a client that does not read must not delay the fence
	r.mu.Unlock()

	// s.Files has stdin, stdout and stderr. The output's pump writes to the last two, so only the input is
	// copied here. complete receives false if the deadline below has interrupted that copy.
	client, complete := t.output.client, make(chan bool, 1)
	go func() {
		_, err := io.Copy(client.input, s.Files[0])
		if err == nil {
			r.closeInput(t)
		}
		complete <- !errors.Is(err, os.ErrDeadlineExceeded) // the command need not read all its input
	}()
	if t.output.stderr == nil { // a command with a terminal has no separate stderr
		go func() { // s.Resized is closed when the client's session ends
			for size := range s.Resized {
				console.Resize(client.input, size)
			}
		}()
	}
	for _, done := range []chan struct{}{client.finished, t.output.ended} {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
	detached := ctx.Err() != nil
	for _, f := range append(s.Files[:], client.input) { // interrupt the copies
		_ = f.SetDeadline(time.Now())
	}
	inputComplete := <-complete
	if detached && !inputComplete {
		r.cutOff(t)
		// A restart in place waits for Attach to return, and then closes the input. The command must be
		// dead by then, or it would take the partial input for complete.
		select {
		case <-client.finished:
		case <-r.done:
		}
	}
	if detached {
		return errDetached
	}
	return nil
}

// claimAttachment gives the streams to a command that waits for a client, and returns the number of that
// client. The task is nil if there is no such command.
func (r *Runner) claimAttachment(k sup.Key, inc sup.Incarnation, s console.Streams, cancel func()) (*task, uint64) {
	var t *task
	var number uint64
	r.inLoop(func() {
		found := r.findTask(k, inc)
		if found == nil || found.phase < phaseRunning || found.output.client == nil || found.output.client.decided {
			return
		}
		t, number = found, r.loop.nextNumber()
		r.loop.attached[number] = cancel
		t.output.client.decided, t.output.client.detach = true, cancel
		t.output.client.streams <- s
	})
	return t, number
}
