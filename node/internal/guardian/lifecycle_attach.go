//go:build linux

package guardian

import (
	"time"
)

// A command with attach waits for one client, which Attach connects to its streams. These functions run
// in the event loop, and end that wait if no client comes.

// attachWithin is how long the streams of a started command wait for their client.
const attachWithin = 15 * time.Second

// inputCutOff is the exit detail of a command that is killed because its client was lost. Closing its
// stdin instead would make it treat partial input as complete.
const inputCutOff = "its client was lost before the end of its input"

// streamsOf returns the descriptors that a spawn needs besides its output (see wire.Spawn.Streams). These
// are stdin and stderr. It also sets the corresponding flags of the spawn request.
func (r *Runner) streamsOf(t *task) []int {
	a := t.output.client
	if stdin := t.output.stdin; stdin != nil {
		t.start.request.Streams = true
		return []int{int(stdin.Fd()), t.output.stderr.write}
	}
	if a == nil {
		return nil
	}
	t.start.request.Streams, t.start.request.Terminal = true, t.output.stderr == nil
	if t.start.request.Terminal {
		return []int{t.output.write, t.output.write}
	}
	return []int{int(a.stdin.Fd()), t.output.stderr.write}
}

// expectClient bounds the wait for the client, from the moment at which the start is reported.
func (r *Runner) expectClient(t *task) {
	if t.output.client != nil {
		time.AfterFunc(attachWithin, func() { r.inLoop(func() { r.abandonAttachment(t) }) })
	}
}

// abandonAttachment stops waiting for a client that has not come yet.
func (r *Runner) abandonAttachment(t *task) {
	if a := t.output.client; a != nil && !a.decided {
		a.decided = true
		close(a.streams)
		if a.required {
			r.cutOff(t)
		} else {
			r.closeInput(t)
		}
	}
}

// closeInput ends the stdin of a command with attach.
func (r *Runner) closeInput(t *task) {
	r.config.Keeper.Forget(inputRecord(t.number))
	t.output.client.input.Close()
}

// cutOff kills a command whose client cannot complete its input.
func (r *Runner) cutOff(t *task) { r.touch(t.id(), func(t *task) { t.kill.requested = inputCutOff }) }

// releaseAttachment is called once, when the command's processes are gone.
func (r *Runner) releaseAttachment(t *task) {
	if a := t.output.client; a != nil {
		r.abandonAttachment(t)
		r.closeInput(t)
		close(a.finished)
	}
}
