package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// peer is protoactor-go's program while it runs; nil = there is none.
type peer struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out io.Reader
}

// startPeer builds and starts protoactor-go's program. Where its module cannot be had, its figures are left out, and it is said so.
func (b *bench) startPeer(ctx context.Context) *peer {
	program := filepath.Join(b.dir, "protoactor")
	build := exec.CommandContext(ctx, "go", "build", "-C", "bench/protoactor", "-o", program, ".")
	build.Stderr = os.Stderr
	p := &peer{cmd: exec.CommandContext(ctx, program)}
	p.cmd.Stderr = os.Stderr
	err := build.Run()
	if err == nil {
		p.in, err = p.cmd.StdinPipe()
	}
	if err == nil {
		p.out, err = p.cmd.StdoutPipe()
	}
	if err == nil {
		err = p.cmd.Start()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench: protoactor-go is left out:", err)
		return nil
	}
	return p
}

// each is the time that it takes for one message of a kind.
func (p *peer) each(kind string) (each time.Duration, err error) {
	if p == nil {
		return 0, nil
	}
	if _, err = fmt.Fprintln(p.in, kind); err == nil {
		_, err = fmt.Fscan(p.out, &each)
	}
	if err != nil {
		err = fmt.Errorf("protoactor-go: %w", err)
	}
	return each, err
}

func (p *peer) close() error {
	if p == nil {
		return nil
	}
	return errors.Join(p.in.Close(), p.cmd.Wait())
}
