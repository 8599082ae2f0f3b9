package volumes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/console"
)

// outputWait bounds the wait for the rest of a guest's error output, which a process that it left may hold open.
const outputWait = time.Second

// A guest is a program that runs in a child for a backup.
type guest struct {
	stdin, stdout *os.File
	kill          context.CancelFunc
	running       sync.WaitGroup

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

// startGuest starts a program, which is killed when ctx is done. The caller must call wait.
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
	context.AfterFunc(ctx, func() { _ = g.stdout.SetReadDeadline(time.Now()) })
	g.running.Go(func() {
		defer ours[2].Close()
		_, _ = io.Copy(&g.stderr, ours[2])
	})
	g.running.Go(func() {
		g.status, g.err = commands.Exec(ctx, q.Child, q.Inc, console.ExecRequest{Command: command}, console.Streams{Files: theirs})
		closeFiles(theirs[:]...)
		_ = ours[2].SetReadDeadline(time.Now().Add(outputWait))
	})
	return g, nil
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
