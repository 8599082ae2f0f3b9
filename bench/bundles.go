package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// bundleShape is a directory of equal files. Half of each file is random, so it compresses like a
// binary.
type bundleShape struct {
	files, size int
	time, copy  *metric
}

// copyScript is what a deploy must do at least: pack once, and unpack and sync three times.
const copyScript = `set -e; tar -C dist -c . | zstd -q -1 >copy.tar.zst
for i in 1 2 3; do mkdir copy$i; zstd -dc copy.tar.zst | tar -C copy$i -x & done; wait; sync -f .`

func (s *commandCluster) bundles(ctx context.Context) error {
	before, err := s.peakMemory()
	if err != nil {
		return err
	}
	var cliBase, cliPeak float64
	for i, shape := range []bundleShape{{files: 1, size: 1}, {50, 1 << 20, unchangedBundle, nil},
		{5, 100 << 20, largeBundle, largeCopy}, {50_000, 2 << 10, smallBundle, smallCopy}} {
		dir := filepath.Join(s.Dir, fmt.Sprint("app", i))
		if err := shape.write(dir); err != nil {
			return err
		}
		apply := []string{s.supnode, "apply", "app.yaml", "--watch", "0", "--addr", s.Node("n1").Admin}
		if shape.copy == nil { // the first apply is not measured
			_, _, err = timeCommand(ctx, dir, apply...)
		} else {
			var took time.Duration
			took, _, err = timeCommand(ctx, dir, "sh", "-c", copyScript)
			s.time(shape.copy, took)
		}
		took, peak, failure := timeCommand(ctx, dir, apply...)
		if err := errors.Join(err, failure, os.RemoveAll(dir)); err != nil {
			return err
		}
		if cliPeak = max(cliPeak, peak); shape.time == nil {
			cliBase = peak
		} else {
			s.time(shape.time, took)
		}
	}
	after, err := s.peakMemory()
	s.add(bundleCLIMemory, cliPeak-cliBase)
	s.add(bundleMemory, after-before)
	return err
}

// bundleCrashes compares the restarts of a command without and with a bundle.
func (s *commandCluster) bundleCrashes(ctx context.Context) error {
	if err := s.timeCrashes(ctx, plainCrash); err != nil {
		return err
	}
	digest, err := exec.CommandContext(ctx, s.supnode, "bundles", "put", s.bench.child, "--addr", s.Node("n1").Admin).Output()
	if err != nil {
		return fmt.Errorf("bundles put: %w", err)
	}
	s.bundle = strings.TrimSpace(string(digest))
	return s.timeCrashes(ctx, bundleCrash)
}

// write creates dist and a manifest that runs it.
func (b bundleShape) write(dir string) error {
	random := rand.NewChaCha8([32]byte{byte(b.files)})
	for i := range b.files {
		name := filepath.Join(dir, "dist", fmt.Sprint(i/100), fmt.Sprint(i))
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return err
		}
		f, err := os.Create(name)
		if err != nil {
			return err
		}
		_, err = io.CopyN(f, random, int64(b.size/2))
		if err := errors.Join(err, f.Truncate(int64(b.size)), f.Close()); err != nil {
			return err
		}
	}
	manifest := fmt.Appendf(nil, "{name: %s, children: [{id: app, bundle: ./dist, command: %s, args: [1000]}]}", filepath.Base(dir), sleepProgram)
	defer syscall.Sync()
	return os.WriteFile(filepath.Join(dir, "app.yaml"), manifest, 0o644)
}

// timeCommand returns the duration of a command and its peak memory in MiB.
func timeCommand(ctx context.Context, dir string, args ...string) (time.Duration, float64, error) {
	cmd, began := exec.CommandContext(ctx, args[0], args[1:]...), time.Now()
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return 0, 0, fmt.Errorf("%s: %w: %s", args[0], err, out)
	}
	return time.Since(began), float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss) / 1024, nil
}

// peakMemory returns the highest resident memory that any node has had, in MiB.
func (s *commandCluster) peakMemory() (peak float64, err error) {
	for _, name := range s.Names() {
		pid, _ := s.Node(name).PID()
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		_, rest, _ := strings.Cut(string(status), "VmHWM:")
		var kib float64
		if _, failure := fmt.Sscan(rest, &kib); failure != nil {
			return 0, errors.Join(err, failure)
		}
		peak = max(peak, kib/1024)
	}
	return peak, nil
}
