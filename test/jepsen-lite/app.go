package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/app"
	"github.com/supnode/supnode/test/jepsen-lite/app/judge"
)

// maxHold keeps a fault shorter than the timeout of the operator's commands.
const maxHold = 4 * time.Minute

// chooseApp completes the options of the workloads app and compose.
func (o *options) chooseApp(workload, faults string, hold time.Duration, set map[string]bool) error {
	switch {
	case workload != "app" && workload != "compose":
		return fmt.Errorf("--workload %s: must be children, app or compose", workload)
	case hold < 0 || hold > maxHold:
		return fmt.Errorf("--hold %v: must be from 0s to %v", hold, maxHold)
	case len(o.kept) > 1:
		return fmt.Errorf("--workload %s checks one directory at a time", workload)
	}
	for _, name := range []string{"nodes", "rounds", "failover", "released", "race", "log"} {
		if set[name] {
			return fmt.Errorf("--%s does not apply to --workload %s", name, workload)
		}
	}
	steps, err := app.Select(faults)
	if err != nil {
		return err
	}
	o.app = &app.Options{Binary: o.binary, Seed: o.seed, Time: o.time, Hold: hold, Steps: steps, Compose: workload == "compose", Rerun: o.again}
	if set["ttl"] {
		o.app.TTL = o.ttl
	}
	return o.check(set)
}

// playApp runs the workload app or compose, or checks its saved evidence again.
func playApp(ctx context.Context, o options) (ok bool, err error) {
	if len(o.kept) > 0 {
		return judgeApp(o.kept[0], o.page)
	}
	if err := errors.Join(app.CheckMachine(), os.MkdirAll(o.keep, 0o755)); err != nil {
		return false, err
	}
	dir, err := os.MkdirTemp(o.keep, fmt.Sprintf("app-%d-", o.seed))
	if err != nil {
		return false, err
	}
	fmt.Println(o.again)
	if err = app.Run(ctx, *o.app, dir, os.Stdout); err == nil {
		ok, err = judgeApp(dir, o.page)
	}
	if ok && err == nil {
		return true, os.RemoveAll(dir)
	}
	fmt.Println("Evidence:", dir)
	return false, err
}

func judgeApp(dir, page string) (ok bool, err error) {
	h, err := app.Load(dir)
	if err != nil {
		return false, err
	}
	report := judge.Check(h)
	fmt.Printf("\n%s\nReport: %s\n", report, page)
	var html bytes.Buffer
	if err := report.WritePage(&html); err != nil {
		return false, err
	}
	return report.OK(), os.WriteFile(page, html.Bytes(), 0o644)
}
