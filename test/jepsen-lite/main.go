package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/supnode/supnode/test/jepsen-lite/app"
	"github.com/supnode/supnode/test/jepsen-lite/check"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// The exit statuses.
const (
	held   = 0
	broken = 1 // or the run was inconclusive
	misuse = 2
)

func main() {
	app.RunIfSandbox()
	os.Exit(run(os.Args[1:]))
}

func run(args []string) (status int) {
	o, err := parse(args, os.Stdout)
	switch {
	case errors.Is(err, errHelp):
		return held
	case err != nil:
		fmt.Fprintf(os.Stderr, "%v\nUsage: go run ./test/jepsen-lite [--time 60s] [--faults all]; see --help for all options.\n", err)
		return misuse
	}
	// The first Ctrl-C finishes the current fault, and the second exits immediately.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)
	verdict := play
	if o.app != nil {
		verdict = playApp
	} else if len(o.kept) > 0 {
		verdict = recheck
	}
	ok, err := verdict(ctx, o)
	if err != nil {
		fmt.Fprintln(os.Stderr, "jepsen-lite:", err)
		return broken
	}
	if !ok {
		return broken
	}
	return held
}

// recheck checks saved histories again.
func recheck(_ context.Context, o options) (ok bool, err error) {
	w := newRun(o)
	for _, path := range o.kept {
		h, err := history.Load(path)
		if err != nil {
			return false, err
		}
		report := check.All(h)
		fmt.Printf("%s: seed %d, %d rounds\n", path, h.Seed, len(h.Rounds))
		w.page.Again = h.Rerun
		w.page.Add(path, h, report, nil, path)
	}
	return w.end()
}
