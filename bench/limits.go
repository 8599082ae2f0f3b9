package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/supnode/supnode/bench/bareraft"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"golang.org/x/sys/unix"
)

// measureDisk measures a 4 KiB append followed by fdatasync.
func (b *bench) measureDisk() error {
	f, err := os.CreateTemp(b.dir, "disk-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	for range 500 {
		began := time.Now()
		if _, err := f.Write(make([]byte, 4096)); err != nil {
			return err
		}
		if err := unix.Fdatasync(int(f.Fd())); err != nil {
			return err
		}
		b.current.time(diskSync, time.Since(began))
	}
	return nil
}

// measureRaft measures Raft with supnode's settings and an empty state machine.
func (b *bench) measureRaft(ctx context.Context) (err error) {
	dir := filepath.Join(b.dir, "raft")
	c, err := bareraft.Start(ctx, dir, b.lease.TTL)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close(), os.RemoveAll(dir)) }()
	const duration = 2 * time.Second
	_, err0 := c.Load(ctx, 1, duration/4, 0) // warm up
	one, err1 := c.Load(ctx, 1, duration, 0)
	isolated, err2 := c.Load(ctx, 1, duration, isolation)
	many, err3 := c.Load(ctx, 64, duration, 0)
	if err := errors.Join(err0, err1, err2, err3); err != nil {
		return err
	}
	b.current.time(commit, one.Took...)
	b.current.time(commitIsolated, isolated.Took...)
	b.current.add(commitRate, one.PerSecond())
	b.current.add(commitRate64, many.PerSecond())
	for range 3 {
		took, err := c.Election(ctx)
		if err != nil {
			return err
		}
		b.current.time(election, took)
	}
	return nil
}

// launch starts n child programs and returns the time until the last one's start record.
func (b *bench) launch(n int) (took time.Duration, err error) {
	// The kernel ends a child with the thread that started it.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	dir := filepath.Join(b.dir, "forks")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	j, err := watch(dir)
	if err != nil {
		return 0, err
	}
	defer j.close()
	began := history.Now()
	for i := range n {
		cmd := exec.Command(b.child, childArgs(dir)...)
		cmd.Env = append(os.Environ(), "SUPNODE_SUPERVISOR=bare", fmt.Sprintf("SUPNODE_CHILD=w%d", i), "SUPNODE_NODE=none", "SUPNODE_INCARNATION=1")
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err := cmd.Start(); err != nil {
			return 0, err
		}
		defer func() {
			_ = cmd.Process.Kill() // gone already, if it failed
			_ = cmd.Wait()
		}()
	}
	lives, err := j.until(n, history.Boot*5, func(lives []history.Life) error {
		if len(lives) < n {
			return fmt.Errorf("%d of %d have started", len(lives), n)
		}
		for _, l := range lives {
			if l.Start == 0 {
				return fmt.Errorf("%s has written nothing", l)
			}
		}
		return nil
	})
	for _, l := range lives {
		took = max(took, l.Start.Sub(began))
	}
	return took, err
}

// childArgs makes a child record only its start and stop in dir.
func childArgs(dir string) []string { return []string{"-tick", "1h", "-dir", dir} }
