package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/supnode/supnode/bench/nomad"
	"github.com/supnode/supnode/bench/subprocess"
	"github.com/supnode/supnode/test/jepsen-lite/proc"
)

const (
	peerCommands = 30
	// peerSettle lets the work after a deployment end before peerWindow is measured.
	peerSettle, peerWindow = 80 * time.Second, 60 * time.Second
	shell                  = "/bin/sh"
)

// peerMetrics are the rows that are measured in the same way for supnode and Nomad.
type peerMetrics struct{ start, restart, memory, idleCPU, idleWrites *metric }

// definePeer defines the rows of one system. With a baseline, each row has a target relative to it.
func definePeer(name string, baseline *peerMetrics) (m peerMetrics) {
	row := func(what, unit string, factor float64, of func(*peerMetrics) *metric) *metric {
		if baseline == nil {
			return define("nomad", name+": "+what, unit, nil)
		}
		return define("nomad", name+": "+what, unit, ratio(factor, "Nomad", sum(of(baseline))))
	}
	m.start = row("start 30 commands", "s", 1.0/30, func(m *peerMetrics) *metric { return m.start })
	m.restart = row("restart a killed command", "s", 1.0/20, func(m *peerMetrics) *metric { return m.restart })
	m.memory = row("memory of all nodes (PSS)", "MiB", 0.1, func(m *peerMetrics) *metric { return m.memory })
	m.idleCPU = row("idle CPU, busiest server", "%", 0.5, func(m *peerMetrics) *metric { return m.idleCPU })
	m.idleWrites = row("idle disk writes a day, busiest", "MiB", 0.5, func(m *peerMetrics) *metric { return m.idleWrites })
	return m
}

// orchestrator is a cluster of three servers that also run commands.
type orchestrator interface {
	Run(ctx context.Context, n int, script string) error
	PIDs() []int
	Follower(context.Context) (pid int, err error)
	LostNode(context.Context) (bool, error)
}

// supnodePeer makes a commandCluster an orchestrator.
type supnodePeer struct{ *commandCluster }

func (s supnodePeer) Run(ctx context.Context, n int, script string) error {
	child := map[string]any{"id": "w", "count": n, "command": shell, "args": []string{"-c", script}}
	return s.client.StartSupervisor(ctx, map[string]any{"name": "pool", "selector": "round_robin", "children": []any{child},
		"restart_intensity": map[string]any{"max_restarts": 10_000, "within": "1s"}}, "pool")
}

func (s supnodePeer) PIDs() (pids []int) {
	for _, name := range s.Names() {
		pid, _ := s.Node(name).PID()
		pids = append(pids, pid)
	}
	return pids
}

func (s supnodePeer) Follower(ctx context.Context) (int, error) {
	_, name, err := s.roles(ctx)
	if err != nil {
		return 0, err
	}
	pid, _ := s.Node(name).PID()
	return pid, nil
}

// LostNode has nothing to add, because a node kills its commands before it is declared down.
func (supnodePeer) LostNode(context.Context) (bool, error) { return false, nil }

// peerScope says how much of the comparison one round measures. A cluster has only one first start, so its
// median needs several short rounds.
type peerScope int

const (
	startOnly peerScope = iota
	wholeComparison
)

func (b *bench) measureSupnode(scope peerScope) runFunc {
	return b.withCommands("off", func(s *commandCluster, ctx context.Context) error {
		return s.measurePeer(ctx, supnodePeer{s}, s.Dir, supnodeRows, scope)
	})
}

func (b *bench) measureNomad(scope peerScope) runFunc {
	return func(ctx context.Context, v *version) error {
		return b.withNomad(ctx, nomad.Default, func(o orchestrator, dir string) error { return v.measurePeer(ctx, o, dir, nomadRows, scope) })
	}
}

// withNomad calls measure with a new cluster. It does nothing unless nomad is in PATH.
func (b *bench) withNomad(ctx context.Context, h nomad.Heartbeats, measure func(o orchestrator, dir string) error) error {
	program, err := exec.LookPath("nomad")
	if err != nil {
		log.Print("skipped: nomad is not in PATH")
		return nil
	}
	dir, err := os.MkdirTemp("", "nomad-") // Nomad may run as another user, and its socket paths must be short
	if err != nil {
		return err
	}
	if !b.keep {
		defer os.RemoveAll(dir)
	}
	if err := os.Chmod(dir, 0o777); err != nil {
		return err
	}
	c, err := nomad.Start(ctx, program, dir, h)
	if err != nil {
		return err
	}
	return errors.Join(measure(c, dir), c.Close())
}

// measurePeer measures starts, restarts and the cost of idle commands.
func (v *version) measurePeer(ctx context.Context, o orchestrator, dir string, rows peerMetrics, scope peerScope) error {
	starts, err := watch(filepath.Join(dir, "starts"))
	if err != nil {
		return err
	}
	defer starts.close()
	file, script, err := markingScript(starts.dir)
	if err != nil {
		return err
	}
	timeStarts := func(m *metric, n int, cause func() error) error {
		marks, err := os.ReadFile(file)
		want, began := len(marks)+n, time.Now()
		for err = errors.Join(err, cause()); len(marks) < want; {
			if err := errors.Join(err, ctx.Err()); err != nil {
				return fmt.Errorf("%s: %w", m.name, err)
			}
			if _, err = starts.wait(1, pollInterval); err == nil {
				marks, err = os.ReadFile(file)
			}
		}
		v.time(m, time.Since(began))
		return nil
	}
	err = timeStarts(rows.start, peerCommands, func() error { return o.Run(ctx, peerCommands, script) })
	if err != nil || scope == startOnly {
		return err
	}
	if err := v.measureIdle(ctx, o.PIDs(), rows); err != nil {
		return err
	}
	all := commandsBelow(o.PIDs()...)
	if len(all) != peerCommands {
		return fmt.Errorf("%d of %d commands are running", len(all), peerCommands)
	}
	for _, pid := range all[:10] {
		if err := errors.Join(sleepRandom(ctx, isolation), timeStarts(rows.restart, 1, killer(pid))); err != nil {
			return err
		}
	}
	return nil
}

// markingScript returns a file in dir, and a script that appends one byte to it and then sleeps.
func markingScript(dir string) (file, script string, err error) {
	file = filepath.Join(dir, "marks")
	err = errors.Join(os.WriteFile(file, nil, 0o666), os.Chmod(file, 0o666))
	return file, fmt.Sprintf("echo >> %s; exec %s 3600", file, sleepProgram), err
}

// commandsBelow finds the commands of some servers. A busy system may have restarted some by itself.
func commandsBelow(servers ...int) (pids []int) {
	for _, server := range servers {
		below, _ := proc.Descendants(server) // the callers report an empty result
		for _, p := range below {
			if isCommand(p) {
				pids = append(pids, p.PID)
			}
		}
	}
	return pids
}

func isCommand(p proc.Process) bool {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", p.PID)) // fails if the process has exited
	return strings.HasPrefix(string(b), sleepProgram+"\x00")
}

func killer(pid int) func() error { return func() error { return syscall.Kill(pid, syscall.SIGKILL) } }

// measureIdle measures the CPU time and disk writes of the servers' own processes, and the memory of
// all processes except the commands.
func (v *version) measureIdle(ctx context.Context, servers []int, rows peerMetrics) error {
	err := sleep(ctx, peerSettle)
	field := func(pid int, file, name string) float64 {
		x, failed := procField(pid, file, name)
		err = errors.Join(err, failed)
		return x
	}
	sample := func() (cpu, written []float64) {
		for _, pid := range servers {
			seconds, failed := cpuSeconds(pid)
			cpu, written, err = append(cpu, seconds), append(written, field(pid, "io", "write_bytes:")), errors.Join(err, failed)
		}
		return cpu, written
	}
	cpu0, written0 := sample()
	err = errors.Join(err, sleep(ctx, peerWindow))
	cpu, written := sample()
	var kib float64
	for i, pid := range servers {
		cpu[i], written[i] = cpu[i]-cpu0[i], written[i]-written0[i]
		main := mainProcess(pid)
		kib += field(main, "smaps_rollup", "Pss:")
		helpers, failed := proc.Descendants(main)
		err = errors.Join(err, failed)
		for _, p := range helpers {
			if !p.Gone() && !isCommand(p) {
				kib += field(p.PID, "smaps_rollup", "Pss:")
			}
		}
	}
	if err != nil {
		return err
	}
	v.add(rows.memory, kib/1024)
	v.add(rows.idleCPU, 100*slices.Max(cpu)/peerWindow.Seconds())
	v.add(rows.idleWrites, slices.Max(written)/(1<<20)*float64(24*time.Hour/peerWindow))
	return nil
}

// mainProcess returns the keeper of a server, or else the server.
func mainProcess(server int) int {
	p, _ := proc.Get(server) // the caller reports one that has exited
	if parent, ok := proc.Get(p.PPID); ok && parent.Comm == "node-keeper" {
		return parent.PID
	}
	return server
}

// procField returns the number after name in a file of /proc/PID.
func procField(pid int, file, name string) (float64, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	if err != nil {
		return 0, err
	}
	words := strings.Fields(string(b))
	i := slices.Index(words, name)
	if i < 0 || i+1 == len(words) {
		return 0, fmt.Errorf("/proc/%d/%s has no %s", pid, file, name)
	}
	return strconv.ParseFloat(words[i+1], 64)
}

func cpuSeconds(pid int) (float64, error) {
	used, err := subprocess.CPUTime(pid)
	return used.Seconds(), err
}
