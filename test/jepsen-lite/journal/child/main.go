// Command child writes a journal and a fenced register. Flags make it crash, detach, ignore
// signals or run behind a launcher.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/journal"
	"github.com/supnode/supnode/test/jepsen-lite/register"
)

// lastJob is how long a worker outlives its launcher. A replacement that started meanwhile would be a duplicate.
const lastJob = 50 * time.Millisecond

type options struct {
	dir        string
	tick       time.Duration
	register   string
	every      int
	exitAfter  time.Duration
	exitCode   int
	crashFile  string
	ignoreTerm bool
	detach     bool
	launcher   bool
	stage      string
	minSecret  int
	staleFile  string
	volume     string
	witness    string
}

func main() {
	var o options
	flag.StringVar(&o.dir, "dir", "", "folder of the journals")
	flag.DurationVar(&o.tick, "tick", 10*time.Millisecond, "time between ticks")
	flag.StringVar(&o.register, "register", "", "address of the fenced register; empty = no writes")
	flag.IntVar(&o.every, "every", 5, "ticks between writes to the register")
	flag.DurationVar(&o.exitAfter, "exit-after", 0, "exit after this long; 0 = never")
	flag.IntVar(&o.exitCode, "exit-code", 1, "exit status")
	flag.StringVar(&o.crashFile, "crash-file", "", "when this file appears, remove it and exit")
	flag.BoolVar(&o.ignoreTerm, "ignore-term", false, "ignore SIGTERM")
	flag.BoolVar(&o.detach, "detach", false, "also run a grandchild in a session of its own, forked twice")
	flag.BoolVar(&o.launcher, "launcher", false, "run behind a parent that dies of SIGTERM, and keep working for a moment")
	flag.StringVar(&o.stage, "stage", "", "internal: which fork of -detach or -launcher this is")
	flag.IntVar(&o.minSecret, "min-secret", 0, "lowest acceptable value of the variable SECRET")
	flag.StringVar(&o.staleFile, "stale-file", "", "file to write if SECRET or the count is lower")
	flag.StringVar(&o.volume, "volume", "", "directory in which to count the ticks of all incarnations")
	flag.StringVar(&o.witness, "witness", "", "file outside the volume that repeats the count")
	flag.Parse()
	status, err := run(o)
	if err != nil {
		fmt.Fprintln(os.Stderr, "child:", err)
		os.Exit(70)
	}
	os.Exit(status)
}

func run(o options) (status int, err error) {
	if o.launcher && o.stage == "" {
		worker := exec.Command(os.Args[0], append(os.Args[1:], "-stage", "worker")...)
		worker.Stderr = os.Stderr
		return 0, worker.Run()
	}
	role := history.Main
	switch o.stage {
	case "session": // first fork: a new session, whose leader ends at once
		return 0, again("grandchild", false)
	case "grandchild":
		role = history.Grandchild
		o.exitAfter, o.crashFile, o.register, o.ignoreTerm = 0, "", "", true
	}
	id, err := journal.FromEnv(role)
	if err != nil {
		return 0, err
	}
	if got, _ := strconv.Atoi(os.Getenv("SECRET")); got < o.minSecret {
		if err := os.WriteFile(o.staleFile, fmt.Appendf(nil, "%s got %d after the put of %d", id.Key, got, o.minSecret), 0o644); err != nil {
			return 0, err
		}
	}
	w, err := journal.Open(o.dir, id)
	if err != nil {
		return 0, err
	}
	if o.detach && o.stage == "" {
		if err := again("session", true); err != nil {
			return 0, err
		}
	}
	if o.register != "" {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		return live(o, w, writer(ctx, o, w, id))
	}
	return live(o, w, nil)
}

// live ticks until the process exits. It signals write on every o.every-th tick; a busy writer
// misses some.
func live(o options, w *journal.Writer, write chan<- struct{}) (status int, err error) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	ticks := time.NewTicker(o.tick)
	defer ticks.Stop()
	var end, finished <-chan time.Time
	if o.exitAfter > 0 {
		end = time.After(o.exitAfter)
	}
	for n := 1; ; n++ {
		select {
		case <-signals:
			if o.launcher {
				finished = time.After(lastJob)
			} else if !o.ignoreTerm {
				return 0, w.Stop("SIGTERM")
			}
			continue
		case <-finished:
			return 0, w.Stop("SIGTERM")
		case <-end:
			return o.exitCode, w.Stop("-exit-after")
		case <-ticks.C:
		}
		if err := w.Tick(); err != nil {
			return 0, err
		}
		if o.volume != "" {
			if err := count(o); err != nil {
				return 0, err
			}
		}
		if o.crashFile != "" && os.Remove(o.crashFile) == nil {
			return o.exitCode, w.Stop("-crash-file")
		}
		if write != nil && n%max(o.every, 1) == 0 {
			select {
			case write <- struct{}{}:
			default:
			}
		}
	}
}

// count adds a byte to a file in the volume and then to the witness, which must therefore never be longer.
func count(o options) error {
	var sizes [2]int64
	for i, name := range []string{filepath.Join(o.volume, "count"), o.witness} {
		f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
		if err != nil {
			return err
		}
		_, err1 := f.WriteString(".")
		size, err2 := f.Seek(0, io.SeekCurrent)
		if sizes[i], err = size, errors.Join(err1, err2, f.Close()); err != nil {
			return err
		}
	}
	if sizes[0] < sizes[1] {
		return os.WriteFile(o.staleFile, fmt.Appendf(nil, "%s has the count %d after %d", o.volume, sizes[0], sizes[1]), 0o644)
	}
	return nil
}

// writer writes to the register, one write at a time, until the process ends.
func writer(ctx context.Context, o options, w *journal.Writer, id journal.Identity) chan<- struct{} {
	wanted := make(chan struct{}, 1)
	go func() {
		client := register.Client{Addr: o.register}
		for {
			select {
			case <-ctx.Done():
				return
			case <-wanted:
			}
			accepted, err := client.Write(ctx, id.Key, id.Node, id.Incarnation)
			if err != nil {
				continue // an unreachable register is not recorded
			}
			if err := w.Effect(accepted); err != nil {
				return
			}
		}
	}()
	return wanted
}

// again re-executes this program as another stage, without waiting for it.
func again(stage string, session bool) error {
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer null.Close()
	p, err := os.StartProcess(exe, append(slices.Clone(os.Args), "-stage", stage), &os.ProcAttr{
		Env: os.Environ(), Files: []*os.File{null, null, null}, Sys: &syscall.SysProcAttr{Setsid: session},
	})
	if err != nil {
		return err
	}
	if stage == "session" {
		_, err = p.Wait() // the leader of the new session ends at once
	}
	return err
}
