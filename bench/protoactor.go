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

// protoactor is the running comparison program. A nil *protoactor measures nothing.
type protoactor struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out io.Reader
}

// startProtoactor builds and starts the program. It warns and returns nil if that fails.
func (b *bench) startProtoactor(ctx context.Context) *protoactor {
	program := filepath.Join(b.dir, "protoactor")
	build := exec.CommandContext(ctx, "go", "build", "-C", "bench/protoactor", "-o", program, ".")
	build.Stderr = os.Stderr
	p := &protoactor{cmd: exec.CommandContext(ctx, program)}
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
		fmt.Fprintln(os.Stderr, "bench: skipping protoactor-go:", err)
		return nil
	}
	return p
}

// each returns the time per message of the given kind.
func (p *protoactor) each(kind string) (each time.Duration, err error) {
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

func (p *protoactor) close() error {
	if p == nil {
		return nil
	}
	return errors.Join(p.in.Close(), p.cmd.Wait())
}
