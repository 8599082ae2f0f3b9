//go:build integration

package systemd

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	// loadTime is how long a load runs that does not end by itself.
	loadTime = 20 * time.Second
	// leakTimeout bounds the time until a leak is killed.
	leakTimeout = 5 * time.Minute
	// leakMargin is the available memory, in MiB, that the slow leak does not take at once.
	leakMargin = 90
)

// An overload is a greedy command.
type overload struct {
	name, load      string
	swap, container bool
}

func (o overload) leaks() bool { return o.load == "slow-leak" || o.load == "allocation" }

var overloads = []overload{
	{name: "slow-leak", load: "slow-leak"},
	{name: "slow-leak-swap", load: "slow-leak", swap: true},
	{name: "allocation", load: "allocation"},
	{name: "allocation-swap", load: "allocation", swap: true},
	{name: "container", load: "slow-leak", container: true},
	{name: "container-swap", load: "slow-leak", container: true, swap: true},
	{name: "threads", load: "threads"},
	{name: "writes", load: "writes"},
	{name: "log", load: "log"},
}

// The commands run on an agent with the default lease, because a single server needs nobody to renew its own.
func TestGreedyCommandHarmsOnlyItself(t *testing.T) {
	skipUnlessGuest(t, small)
	for _, o := range overloads {
		t.Run(o.name, func(t *testing.T) {
			flags := "-- " + loadProgram
			if o.container {
				flags = "--image " + loadImage + " -- /load"
				startNodeWith(t, 1, "", "", "User=root") // nodes without TLS must run as one user
				startContainerNode(t, 2, "")
			} else {
				startNodeWith(t, 1, "", "")
				startNodeWith(t, 2, "", "")
			}
			neighbors := newNeighbors(t)
			sh(t, `supnode run web --node n2 -- /bin/sh -c "$1" web; supnode run db --node n2 --on-disconnect keep -- /bin/sh -c "$1" db`, neighborScript)
			node := sh(t, nodePID+`node_pid n2`)
			size := neighbors.prepare(o)
			sh(t, fmt.Sprintf(`supnode run greedy --node n2 --restart permanent --backoff-initial 10m %s load %s %d`, flags, o.load, size))
			neighbors.watch(o)
			if started := neighbors.report(); started != 2 {
				t.Errorf("the two neighbors have started %d times", started)
			}
			if now := sh(t, nodePID+`node_pid n2`); now != node {
				t.Error("the node has exited")
			}
			if lapses, _ := try(`journalctl _PID=$1 | grep 'lease lapsed'`, node); lapses != "" {
				t.Error(lapses)
			}
			if o.leaks() {
				eventually(t, `supnode ps greedy | grep memory`)
				t.Log(sh(t, `journalctl -o cat _PID=$1 | grep -e thrash -e 'child failed' | cut -c -200`, node))
			}
		})
	}
}

// loadImage is an archive of an image whose only file is /load, a copy of loadProgram.
const loadImage = "/var/tmp/load.tar"

// startContainerNode builds loadImage, and starts a node that can run it.
func startContainerNode(t *testing.T, i int, cluster string) {
	sh(t, `[ -e $1 ] || { tar -cC /usr/local/bin load | podman import -q - load; podman save -qo $1 load; }`, loadImage)
	exec := fmt.Sprintf("uploads: /var/lib/n%d/uploads, containers: {images: [uploaded]}", i)
	startNodeWith(t, i, cluster, exec, sh(t, `cat /usr/share/supnode/containers.conf`))
}

// Plain systemd is the reference for the neighbors' stall.
func TestGreedyServiceUnderPlainSystemd(t *testing.T) {
	skipUnlessGuest(t, small)
	if flag.Lookup("test.run").Value.String() == "" {
		t.Skip("runs only if -guest.run names it, because the guest can thrash without end")
	}
	for _, o := range overloads {
		if o.container || !o.leaks() {
			continue
		}
		t.Run(o.name, func(t *testing.T) {
			neighbors := newNeighbors(t)
			t.Cleanup(func() { try(`systemctl stop web db greedy; systemctl reset-failed`) })
			sh(t, `for name in web db; do echo "$1" > /run/$name; systemd-run --unit $name -p Restart=always /bin/sh /run/$name; done`, neighborScript)
			sh(t, fmt.Sprintf(`systemd-run --unit greedy %s load %s %d`, loadProgram, o.load, neighbors.prepare(o)))
			neighbors.watch(o)
			if started := neighbors.report(); started != 2 {
				t.Errorf("the two neighbors have started %d times", started)
			}
		})
	}
}

// A steadyApp runs well without the reserve.
type steadyApp struct {
	name, load string
	percent    int // of the available memory
	swap       bool
}

var steadyApps = []steadyApp{
	{"nine-tenths", "steady", 90, false},
	{"partly-in-swap", "steady", 110, true},
	{"page-cache", "database", 105, false},
}

// start runs the app as the child "app", and waits until it has its memory.
func (app steadyApp) start(t *testing.T) {
	if app.swap {
		enableSwap(t, 512)
	}
	sh(t, fmt.Sprintf(`supnode run app -- %s load %s %d`, loadProgram, app.load, availableMemory(t)*app.percent/100))
	eventually(t, `[ $(supnode logs app | grep -c steady) -ge 2 ]`)
}

// The reserve must not harm an app that runs steadily without it.
func TestSteadyAppsFit(t *testing.T) {
	skipUnlessGuest(t, usual)
	for _, app := range steadyApps {
		t.Run(app.name, func(t *testing.T) {
			startNode(t, 1)
			kills := oomKills(t)
			app.start(t)
			sh(t, `supnode nodes restart n1`) // sets the cap anew
			eventually(t, `[ $(supnode logs app | grep -c steady) -ge 5 ]`)
			expectNoKill(t, kills)
		})
	}
}

// expectNoKill checks that neither the kernel nor n1 has killed a process. kills is an earlier result of oomKills.
func expectNoKill(t *testing.T, kills string) {
	t.Helper()
	if oomKills(t) != kills {
		t.Errorf("the kernel has killed a process:\n%s", sh(t, `supnode ps; dmesg | tail -n 40`))
	}
	if killed, _ := try(nodePID + `journalctl _PID=$(node_pid n1) | grep 'killing the largest'`); killed != "" {
		t.Error(killed)
	}
}

// The cap has no room for the probes of a command that started without it, as in an upgrade from 0.10.
func TestProbesAreCappedOnlyWithTheirCommand(t *testing.T) {
	skipUnlessGuest(t, usual)
	startNodeWith(t, 1, longLease, "memory_reserve: off")
	run := func(name string) {
		probe := fmt.Sprintf(`{command: [/bin/sh, -c, "cat /proc/self/cgroup >> /dev/shm/%s"], interval: 1s, timeout: 1m}`, name)
		sh(t, `echo "{name: $1, children: [{id: app, command: /bin/sleep, args: [1d], liveness: $2}]}" > /tmp/app.yaml
			supnode apply /tmp/app.yaml`, name, probe)
	}
	run("before")
	sh(t, `sed -i 's/memory_reserve: off//' /etc/supnode/n1.yaml; supnode nodes restart n1; rm -f /dev/shm/before`)
	run("after")
	for name, want := range map[string]bool{"before": false, "after": true} {
		eventually(t, `[ -s /dev/shm/$1 ]`, name)
		if cgroups := sh(t, `cat /dev/shm/$1`, name); strings.Contains(cgroups, "/commands/") != want {
			t.Errorf("the probes of the command from %s the cap ran in:\n%s", name, cgroups)
		}
	}
}

// neighborScript records its process ID and the time twice a second. It reads its programs from the disk, as any service does.
const neighborScript = `while :; do echo $$ $(cut -d' ' -f1 /proc/uptime) >> /dev/shm/neighbors; sleep 0.5; done`

// neighbors are two processes that run neighborScript.
type neighbors struct {
	*testing.T
	kills string // the result of oomKills before the load
	began time.Time
}

func newNeighbors(t *testing.T) *neighbors {
	// Cached files count towards the cgroup that first read them, which must be that of the commands.
	sh(t, `rm -f /dev/shm/neighbors; sync; echo 1 > /proc/sys/vm/drop_caches`)
	return &neighbors{T: t}
}

// prepare waits for the neighbors, and returns the size of the load.
func (n *neighbors) prepare(o overload) int {
	if o.swap {
		enableSwap(n.T, 128)
	}
	eventually(n.T, `[ $(cut -d' ' -f1 /dev/shm/neighbors | sort -u | wc -l) -ge 2 ]`)
	n.kills, n.began = oomKills(n.T), time.Now()
	return availableMemory(n.T) - leakMargin
}

// watch waits for the end of a load, and then for its late effects. It starts no process meanwhile.
func (n *neighbors) watch(o overload) {
	if !o.leaks() {
		time.Sleep(loadTime)
		return
	}
	// The kernel does not count a kill by the node.
	for hasRun := false; oomKills(n.T) == n.kills; time.Sleep(time.Second) {
		if loadRuns() {
			hasRun = true
		} else if hasRun {
			break
		}
		if time.Since(n.began) > leakTimeout {
			n.Fatalf("nothing was killed within %v", leakTimeout)
		}
	}
	time.Sleep(6 * time.Second) // two leases
}

func loadRuns() bool {
	files, _ := filepath.Glob("/proc/[1-9]*/comm")
	return slices.ContainsFunc(files, func(file string) bool {
		name, _ := os.ReadFile(file)
		return string(name) == "load\n"
	})
}

// report logs the longest stall, and returns how many processes have run.
func (n *neighbors) report() int {
	var stall float64
	last := map[int]float64{}
	for line := range strings.Lines(sh(n.T, `cat /dev/shm/neighbors`)) {
		var pid int
		var at float64
		if _, err := fmt.Sscan(line, &pid, &at); err != nil {
			continue // the process was killed meanwhile
		}
		if before, seen := last[pid]; seen {
			stall = max(stall, at-before)
		}
		last[pid] = at
	}
	n.Logf("after %v, the neighbors have started %d times, and their longest stall was %.1f s", time.Since(n.began).Round(time.Second), len(last), stall)
	return len(last)
}

func enableSwap(t *testing.T, size int) {
	sh(t, `fallocate -l $1M /swap; chmod 600 /swap; mkswap -q /swap; swapon /swap`, fmt.Sprint(size))
	t.Cleanup(func() { sh(t, `pkill -KILL -x load || true; swapoff /swap; rm /swap`) })
}

// oomKills returns the kernel's count of the processes that it has killed for lack of memory.
func oomKills(t *testing.T) string {
	text, err := os.ReadFile("/proc/vmstat")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), "\noom_kill ")
	count, _, _ := strings.Cut(rest, "\n")
	return count
}
