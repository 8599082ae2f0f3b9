package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/bench/report"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
	"github.com/supnode/supnode/test/jepsen-lite/proc"
	"github.com/supnode/supnode/test/machine"
)

const (
	fewApps, manyApps = 3, 300
	appRuns           = 20 // of each command
	appCreators       = 20 // apps that start at the same time
	// The idle load is measured before and after the commands. It includes sampling the usage every few seconds.
	appIdleWindow = 10 * time.Second
	// A command may cost appFactor times as much in the large cluster, or appMargin more.
	appFactor, appMargin = 2, 20 * time.Millisecond
)

// appCommand is a command of the CLI that concerns one app. In its arguments, RUN stands for the number of the
// run, and ODD for that number modulo 2. Commands that follow && restore the app, and count too.
type appCommand struct {
	args      string
	few, many *metric
}

func defineAppCommands(commands ...string) (defined []appCommand) {
	for _, args := range commands {
		name, _, _ := strings.Cut(strings.ReplaceAll(args, " && ", " -- "), " -- ")
		few := define("apps", name+", 3 apps", "s", nil)
		defined = append(defined, appCommand{args, few, define("apps", name+", 300 apps", "s", nearlyAsCheapAs(few))})
	}
	return defined
}

var appCommands = defineAppCommands(
	"status app0", "ps app0", "show app0", "show app0/db", "top app0", "events app0", "history app0", "wait app0",
	"logs app0", "logs app0 --since 1h", "logs app0 --access", "sup export app0", "schedules list app0",
	"schedules history app0/job", "schedules run app0/job --wait", "schedules pause app0/job && schedules resume app0/job",
	"exec app0/db -- /bin/sleep 0", "run --from app0/db --wait -- /bin/sleep 0", "children signal app0/db CONT",
	"names put name app0 db && names rm name", "secrets put new-RUN && secrets rm new-RUN", "secrets put app0-d",
	"restart app0/db", "restart app0/web.1", "stop app0/db && restart app0/db", "scale app0/worker 1ODD",
	"apply app1.json --dry-run", "apply app1.json", "apply app1-ODD.json", "rollback app1",
	"stop app2 && restart app2", "apply new.json && rm new --force",
)

func nearlyAsCheapAs(few *metric) target {
	return func(b *bench, m *metric) *report.Target {
		t := ratio(appFactor, "3 apps", sum(few))(b, m)
		if t != nil {
			t.Met = t.Met || b.current.median(m)-b.current.median(few) < appMargin.Seconds()
		}
		return t
	}
}

// appManifest returns an app with ten commands, a route and a schedule. It uses the secrets of the app owner.
func appManifest(name, owner, release string) json.RawMessage {
	return fmt.Appendf(nil, `{"name": %[1]q, "selector": "spread", "children": [
		{"id": "db", "command": %[4]q, "args": ["99999"], "secrets": {"KEY": "%[2]s-a"}},
		{"id": "web", "count": 2, "command": %[5]q, "args": ["-c", "exec busybox httpd -f -p 127.0.0.1:$PORT"],
			"env": {"RELEASE": %[3]q}, "secrets": {"KEY": "%[2]s-b"}, "route": {"hosts": ["%[1]s.test"], "tls": "off"},
			"update": {"monitor": "10ms"}},
		{"id": "worker", "count": 7, "command": %[4]q, "args": ["99999"], "secrets": {"KEY": "%[2]s-c"}},
		{"id": "job", "command": %[4]q, "args": ["0"], "schedule": {"cron": "@yearly"}}]}`, name, owner, release, sleepProgram, shell)
}

// appCosts measures the CPU time of each of appCommands in a small cluster, and again after that cluster has grown.
func (b *bench) appCosts(ctx context.Context, v *version) (err error) {
	if _, err := exec.LookPath("busybox"); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(b.dir, "apps-")
	if err != nil {
		return err
	}
	// The lease outlasts the start of the large cluster on two cores.
	lease := history.Timing{TTL: max(b.lease.TTL, 30*time.Second), H: b.lease.H}
	c, err := cluster.New(cluster.Config{Binary: v.supnode, Dir: dir, Nodes: 3, Timing: lease, FastFailover: "loopback",
		Allow: []string{"/**"}, Secrets: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	s := &commandCluster{Cluster: c, version: v, client: c.Client(), bench: b}
	defer s.client.Close()
	for _, name := range c.Names() {
		err = errors.Join(err, c.Node(name).Configure(fmt.Sprintf("routes: {http: %q, https: %q}", machine.Addr(), machine.Addr())))
	}
	for file, manifest := range map[string][]byte{
		"app1.json": appManifest("app1", "app1", ""), "new.json": appManifest("new", "app0", ""),
		"app1-0.json": appManifest("app1", "app1", "0"), "app1-1.json": appManifest("app1", "app1", "1"),
	} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, file), manifest, 0o644))
	}
	if err := errors.Join(err, c.Start(ctx)); err != nil {
		return err
	}
	if err := s.addApps(ctx, 0, fewApps); err != nil {
		return err
	}
	if err := s.timeAppCommands(ctx, func(c appCommand) *metric { return c.few }); err != nil {
		return err
	}
	if err := s.addApps(ctx, fewApps, manyApps); err != nil {
		return err
	}
	return s.timeAppCommands(ctx, func(c appCommand) *metric { return c.many })
}

// addApps starts the apps with the numbers in [from, to). Three of them have ten secrets.
func (s *commandCluster) addApps(ctx context.Context, from, to int) error {
	errs := make([]error, appCreators)
	var creators sync.WaitGroup
	for i := range appCreators {
		creators.Go(func() {
			for n := from + i; n < to && errs[i] == nil; n += appCreators {
				name, secrets := fmt.Sprint("app", n), "abc"
				if n%3 == 0 {
					secrets += "d"
				}
				for _, suffix := range secrets {
					secret := fmt.Sprintf("%s-%c", name, suffix)
					_, err := s.client.Do(ctx, "PUT", "/v1/secrets/"+secret, nil, "the value of "+secret, nil, secret)
					errs[i] = errors.Join(errs[i], err)
				}
				errs[i] = errors.Join(errs[i], s.client.StartSupervisor(ctx, appManifest(name, name, ""), name))
			}
		})
	}
	creators.Wait()
	return errors.Join(errs...)
}

// timeAppCommands records the mean CPU time that the CLI and the nodes need for each command, without the idle load.
func (s *commandCluster) timeAppCommands(ctx context.Context, row func(appCommand) *metric) error {
	pids, err := s.ownProcesses()
	if err != nil {
		return err
	}
	// measure returns the CPU time that the nodes use during work, and the time that it takes, in seconds.
	measure := func(work func() error) (cpu, elapsed float64) {
		began := time.Now()
		total := func() (sum float64) {
			for _, pid := range pids {
				seconds, failed := cpuSeconds(pid)
				sum, err = sum+seconds, errors.Join(err, failed)
			}
			return sum
		}
		before := total()
		err = errors.Join(err, work())
		return total() - before, time.Since(began).Seconds()
	}
	rest := func() error { return sleep(ctx, appIdleWindow) }
	measure(rest) // the probes of new children are frequent
	idleCPU, idleTime := measure(rest)
	var busy, elapsed []float64
	for _, c := range appCommands {
		log.Print("  ", c.args)
		var cli time.Duration
		cpu, took := measure(func() (err error) {
			for run := 0; run < appRuns && err == nil; run++ {
				var used time.Duration
				used, err = s.runAppCommand(ctx, c, run)
				cli += used
			}
			return err
		})
		if err != nil {
			return err
		}
		busy, elapsed = append(busy, cpu+cli.Seconds()), append(elapsed, took)
	}
	cpu, took := measure(rest)
	idle := (idleCPU + cpu) / (idleTime + took)
	for i, c := range appCommands {
		s.add(row(c), (busy[i]-idle*elapsed[i])/appRuns)
	}
	return err
}

// runAppCommand returns the CPU time of the CLI.
func (s *commandCluster) runAppCommand(ctx context.Context, c appCommand, run int) (cpu time.Duration, err error) {
	line := strings.NewReplacer("RUN", strconv.Itoa(run), "ODD", strconv.Itoa(run%2)).Replace(c.args)
	for args := range strings.SplitSeq(line, " && ") {
		cmd := exec.CommandContext(ctx, s.supnode, strings.Fields(args)...)
		cmd.Dir, cmd.Stdin = s.Dir, strings.NewReader(time.Now().String()) // the value of a secret
		cmd.Env = append(os.Environ(), "SUPNODE_ADDR="+s.Node("n1").Admin, "SUPNODE_CONFIG_DIR="+s.Dir)
		if out, err := cmd.CombinedOutput(); err != nil {
			return 0, fmt.Errorf("supnode %s: %w\n%s", args, err, out)
		}
		cpu += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	return cpu, nil
}

// ownProcesses returns the nodes with their guardians and proxies.
func (s *commandCluster) ownProcesses() (pids []int, err error) {
	for _, name := range s.Names() {
		pid, _ := s.Node(name).PID()
		helpers, err := proc.Children(pid)
		if err != nil {
			return nil, err
		}
		pids = append(pids, pid)
		for _, p := range helpers {
			pids = append(pids, p.PID)
		}
	}
	return pids, nil
}
