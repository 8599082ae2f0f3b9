package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/internal/stream/console"
)

const (
	// outputWait bounds the wait for the rest of a guest's error output, which a process that it left may hold open.
	outputWait = time.Second
	// cleanUpWait is how long a guest may take to exit after its output was closed.
	cleanUpWait = 5 * time.Second
)

// A guest is a program that runs in a child for a backup.
type guest struct {
	stdin, stdout *os.File
	kill          context.CancelFunc
	running       sync.WaitGroup
	printing      atomic.Bool // Read has returned output

	// These may be read after wait.
	stderr Tail
	status int
	err    error
}

func closeFiles(files ...*os.File) {
	for _, f := range files {
		f.Close()
	}
}

// startGuest starts a program, which is ended when ctx is done. The caller must call wait.
func startGuest(ctx context.Context, q Source, commands Commands, command []string) (*guest, error) {
	var ours, theirs [3]*os.File
	for i := range ours {
		var err error
		if ours[i], theirs[i], err = os.Pipe(); err != nil {
			closeFiles(append(ours[:], theirs[:]...)...)
			return nil, err
		}
	}
	ours[0], theirs[0] = theirs[0], ours[0]
	g := &guest{stdin: ours[0], stdout: ours[1]}
	ctx, g.kill = context.WithCancel(ctx)
	process, terminate := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() {
		defer terminate()
		g.stdout.Close()
		if g.printing.Load() { // it fails at its next write, and a script can then run its trap
			poll.Sleep(process, cleanUpWait)
		}
	})
	g.running.Go(func() {
		defer ours[2].Close()
		_, _ = io.Copy(&g.stderr, ours[2])
	})
	g.running.Go(func() {
		request := console.ExecRequest{Command: command, SetPWD: true}
		g.status, g.err = commands.Exec(process, q.Child, q.Inc, request, console.Streams{Files: theirs, Mask: &g.stderr.mask})
		terminate()
		g.err = cmp.Or(ctx.Err(), g.err)
		closeFiles(theirs[:]...)
		_ = ours[2].SetReadDeadline(time.Now().Add(outputWait))
	})
	return g, nil
}

// Read reads the program's output.
func (g *guest) Read(p []byte) (int, error) {
	n, err := g.stdout.Read(p)
	if n > 0 {
		g.printing.Store(true)
	}
	return n, err
}

// wait ends the program's input and waits for its exit. It returns context.Canceled if the program was killed.
// what names the program in other errors.
func (g *guest) wait(what string) error {
	g.stdin.Close()
	g.running.Wait()
	g.kill()
	g.stdout.Close()
	switch {
	case g.err != nil && !errors.Is(g.err, context.Canceled):
		return &Failure{Cause: what + " could not run to its end", Output: g.err.Error()}
	case g.err == nil && g.status != 0:
		return &Failure{Cause: fmt.Sprintf("%s failed with exit status %d", what, g.status), Output: g.stderr.Line()}
	}
	return g.err
}
