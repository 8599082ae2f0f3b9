// Package subprocess is an implementation detail that runs a program that takes JSON requests on stdin
// and answers on stdout. The program must exit when stdin is closed.
package subprocess

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
)

// Process is a running subprocess. It is not safe for concurrent use.
type Process[A any] struct {
	Cmd     *exec.Cmd
	Answers chan A // closed when the process has been waited for
	in      *json.Encoder
	close   func() error
}

// Start starts program, or the current executable if it is empty. Lines for which the optional
// intercept returns true are not delivered as answers. watchers tracks the reading goroutine.
func Start[A any](program string, watchers *sync.WaitGroup, intercept func(A) bool, args ...string) (*Process[A], error) {
	cmd := exec.Command(cmp.Or(program, "/proc/self/exe"), args...)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &Process[A]{Cmd: cmd, Answers: make(chan A, 1), in: json.NewEncoder(in), close: in.Close}
	watchers.Go(func() {
		defer close(p.Answers)
		for d := json.NewDecoder(out); ; {
			var line A
			if d.Decode(&line) != nil {
				cmd.Wait()
				return
			}
			if intercept == nil || !intercept(line) {
				p.Answers <- line
			}
		}
	})
	return p, nil
}

// Send writes a request.
func (p *Process[A]) Send(line any) error { return p.in.Encode(line) }

// Answer waits for its next answer.
func (p *Process[A]) Answer(ctx context.Context) (a A, err error) {
	select {
	case a, ok := <-p.Answers:
		if !ok {
			return a, errors.New("the process has exited")
		}
		return a, nil
	case <-ctx.Done():
		return a, context.Cause(ctx)
	}
}

// Ended discards answers until the process has exited.
func (p *Process[A]) Ended(ctx context.Context) error {
	for {
		select {
		case _, open := <-p.Answers:
			if !open {
				return nil
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// End closes stdin and kills the process if it is still running when ctx is done.
func (p *Process[A]) End(ctx context.Context) error {
	_ = p.close() // closed already, when it was killed
	_ = p.Ended(ctx)
	err := p.Cmd.Process.Kill()
	go func() { // until the watcher has seen the end
		for range p.Answers {
		}
	}()
	if err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("kill: %w", err)
	}
	return nil
}
