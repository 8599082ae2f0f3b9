//go:build integration

package containers

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/jepsen-lite/proc"
)

// recordCalls returns a function that counts the calls of podman by nodes since it was last called, by subcommand.
func (s *sandbox) recordCalls() func() (bySubcommand map[string]int, total int) {
	s.intercept("podman", `[ "$1" != --remote=false ] || echo "$2" >> $dir/calls`)
	s.Write("calls", "")
	return func() (map[string]int, int) {
		calls, counts := strings.Fields(s.Read("calls")), map[string]int{}
		s.Write("calls", "")
		for _, subcommand := range calls {
			counts[subcommand]++
		}
		return counts, len(calls)
	}
}

// startReadmeHosts starts three hosts on which the README's app is ready to be applied. Both of its images are idle
// web servers.
func (s *sandbox) startReadmeHosts(h *harness.Hosts) {
	s.Write("shop.yaml", strings.NewReplacer("postgres:17", registry+"/shop/postgres:17", "registry.example.com", registry).Replace(s.readmeManifest()))
	s.Write("root/usr/bin/pg_isready", "#!/bin/sh\nexec wget -qO /dev/null $2:5432\n")
	const serve = `--change 'CMD ["httpd", "-f", "-h", "/www", "-p", "%d"]'`
	s.Push("web", "shop/web:2.1", fmt.Sprintf(serve, 3000))
	s.Push("db", "shop/postgres:17", fmt.Sprintf(serve, 5432)+" --change 'VOLUME /var/lib/postgresql/data'")
	for i, name := range h.Names() {
		s.Must(h.Node(name).Configure(fmt.Sprintf("routes: {http: '127.0.0.1:808%d', https: '127.0.0.1:844%[1]d', acme: {directory: self-signed}}", i)))
	}
	h.StartNodes(h.Names()...)
	h.Run("printf p4ss | supnode secrets put shop-db")
	h.Await("test $(grep -c secret calls) = 3") // the sweep with which each node starts
}

func TestFirstDeployDoesItsImageWorkOnce(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	calls := s.recordCalls()
	h := s.NewHosts(harness.Config{})
	s.startReadmeHosts(h)
	calls()
	h.Run("supnode apply --watch 0 shop.yaml")
	if got, total := calls(); total > 25 || got["pull"] != 6 || got["save"] != 0 {
		t.Errorf("got %d calls: %v; want at most 25, with one pull of each image on each node and no save", total, got)
	}
	h.Run("supnode apply --dry-run shop.yaml", "none") // the digests from the CLI are recorded like the leader's
}

func TestCallsOfPullsAndCollections(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	const web = registry + "/shop/web"
	s.Build("v1", "")
	s.Build("foreign", "--arch s390x")
	index := s.RunOn("builder", `{ podman manifest create both
		for name in v1 foreign; do podman manifest add both containers-storage:localhost/$name; done
		podman manifest push -q --all --digestfile digest both docker://`+web+`:1; } > /dev/null 2>&1; cat digest`)
	s.Write("context/Containerfile", "FROM v1\nCOPY Containerfile /\n")
	s.RunOn("builder", "podman build -q --pull=never -t v2 context")
	calls, e := s.recordCalls(), s.engine(0)
	expect := func(what string, want map[string]int) {
		t.Helper()
		if got, _ := calls(); !maps.Equal(got, want) {
			t.Errorf("%s: got the calls %v, want %v", what, got, want)
		}
	}
	first, err := e.Pull(t.Context(), web+":1", nil)
	s.Must(err)
	s.Contains(string(first.Digest), index)
	expect("an image for two platforms", map[string]int{"info": 1, "pull": 1, "image": 1, "tag": 1})

	s.RunOn("builder", "podman push -q v2 "+web+":1")
	second, err := e.Pull(t.Context(), web+":1", nil)
	s.Must(err)
	expect("an image on a verified base", map[string]int{"pull": 1, "image": 1, "tag": 1})
	s.RunOn("n1", "podman image prune -f; podman image exists "+web+"@"+index) // its tag has moved

	s.Must(e.Collect(t.Context(), []sup.Image{sup.Image(web + "@" + index), sup.Image(web + "@" + second.Digest)}, 0))
	expect("a collection while all images are needed", nil)

	// A power loss has damaged the base before the node could list it, and a new pull reuses it.
	e.Close()
	s.RunOn("n1", "rm images.json; podman rmi -f "+second.ID+"; truncate -s 0 /var/lib/containers/n1/overlay/*/diff/bin/busybox")
	_, err = s.engine(0).Pull(t.Context(), web+":1", nil)
	s.Contains(fmt.Sprint(err), "shares a damaged layer")
}

// plainDeploy is the least that Podman must do to run an image.
const plainDeploy = `podman pull -q %[1]s; podman run -d --init --cgroups=disabled %[1]s`

// BenchmarkReadmeApp is the goal "app" of bench, which passes the binary and reads the metrics.
func BenchmarkReadmeApp(b *testing.B) {
	entered := harness.EnterSandboxWith(b, os.Getenv("BENCH_BINARY"))
	if entered == nil {
		return
	}
	s := &sandbox{entered}
	s.RunOn("builder", `mkdir -p root; cp "$(command -v podman)" root/payload`) // some tens of MiB that compress like an app
	calls, defaults := s.recordCalls(), harness.Defaults(harness.Config{})
	h := s.NewHosts(harness.Config{Timing: defaults.Timing})
	s.mountDisks(h.Cluster)
	s.startReadmeHosts(h)
	calls()
	b.ReportMetric(s.cpuOf(func() { h.Run("supnode apply --watch 0 shop.yaml") }), "deploy-cpu")
	_, total := calls()
	b.ReportMetric(float64(total), "deploy-calls")
	b.ReportMetric(s.cpuOf(func() {
		s.RunOn("plain1", fmt.Sprintf(plainDeploy, registry+"/shop/postgres:17"))
		for _, host := range []string{"plain1", "plain2", "plain3"} {
			s.RunOn(host, fmt.Sprintf(plainDeploy, registry+"/shop/web:2.1"))
		}
	}), "plain-cpu")

	commands := harness.New(b, harness.Config{Timing: defaults.Timing, Settings: `exec: {cgroup: "off"}`})
	s.mountDisks(commands)
	commands.StartNodes(commands.Names()...)
	commands.Run(`echo '{name: pool, children: [{id: w, count: 4, command: /bin/sleep, args: ["3600"]}]}' | supnode apply --watch 0 -`)
	time.Sleep(idleSettle)
	samples := map[string][][]usage{}
	ticks := time.Tick(idleWindow / windowSamples)
	for range windowSamples + idleWindows {
		<-ticks
		samples["app"] = append(samples["app"], s.sampleNodes(h.Cluster))
		samples["commands"] = append(samples["commands"], s.sampleNodes(commands))
	}
	for name, series := range samples {
		busiest := medianWindow(series)
		b.ReportMetric(100*busiest.cpu/idleWindow.Seconds(), name+"-idle-cpu")
		b.ReportMetric(busiest.written/(1<<20)*float64(24*time.Hour/idleWindow), name+"-idle-writes")
	}
}

const (
	// Ticks reach their idle rate within idleSettle.
	idleSettle, idleWindow = 80 * time.Second, 3 * time.Minute
	// A window has only nine log entries, and may catch a tenth at its edge. The result is therefore the median of
	// idleWindows that begin one sample apart.
	windowSamples, idleWindows = 24, 3
)

// usage is in seconds and bytes.
type usage struct{ cpu, written float64 }

// mountDisks gives each node a disk for its data and volumes, so that its writes can be counted there. The kernel
// charges a process for whole folios of the page cache, whose sizes differ from run to run.
func (s *sandbox) mountDisks(c *harness.Cluster) {
	for _, name := range c.Names() {
		n := c.Node(name)
		paths := fmt.Sprintf("data=%q volumes=%q disk=%q\n", n.Data, n.Volumes(), n.Data+"-disk")
		out, err := s.Try(paths + `truncate -s 1G "$disk.img"
			mkfs.ext4 -q -J size=4 -N 1000 -E lazy_itable_init=0 "$disk.img"
			mkdir -p "$disk" "$data" "$volumes"
			mount -o loop "$disk.img" "$disk"
			mkdir "$disk/data" "$disk/volumes"
			mount --bind "$disk/data" "$data"
			mount --bind "$disk/volumes" "$volumes"`)
		if err != nil {
			s.Skipf("needs mkfs.ext4 and loop devices: %s", out)
		}
		s.Cleanup(func() { s.RunOn("builder", paths+`umount --lazy "$data" "$volumes" "$disk"`) })
	}
}

// bytesWritten returns the count of the disk that is mounted at dir.
func (s *sandbox) bytesWritten(dir string) float64 {
	stat := s.RunOn("builder", fmt.Sprintf("cat /sys/dev/block/$(mountpoint -d %q)/stat", dir))
	sectors, err := strconv.ParseFloat(strings.Fields(stat)[6], 64)
	s.Must(err)
	return 512 * sectors
}

// cpuSeconds includes the children that the processes have waited for.
func cpuSeconds(processes []proc.Process) (total float64) {
	const ticksPerSecond = 100
	for _, p := range processes {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.PID))
		name, rest, alive := strings.Cut(string(stat), ") ")
		if !alive || strings.HasSuffix(name, "docker-registry") {
			continue
		}
		for _, field := range strings.Fields(rest)[11:15] { // utime, stime, cutime and cstime
			ticks, _ := strconv.ParseFloat(field, 64)
			total += ticks / ticksPerSecond
		}
	}
	return total
}

// cpuOf returns the CPU time that all processes of the sandbox, except the registry, use during f.
func (s *sandbox) cpuOf(f func()) float64 {
	sample := func() float64 {
		all, err := proc.All()
		s.Must(err)
		return cpuSeconds(all)
	}
	before := sample()
	f()
	return sample() - before
}

// sampleNodes returns what each node and its descendants have used so far.
func (s *sandbox) sampleNodes(c *harness.Cluster) (nodes []usage) {
	for _, name := range c.Names() {
		pid, _ := c.Node(name).PID()
		below, err := proc.Descendants(pid)
		s.Must(err)
		nodes = append(nodes, usage{cpuSeconds(append(below, proc.Process{PID: pid})), s.bytesWritten(c.Node(name).Data)})
	}
	return nodes
}

// medianWindow returns the most that any node has used, in the window with the median writes.
func medianWindow(samples [][]usage) usage {
	windows := make([]usage, idleWindows)
	for i := range windows {
		for node, before := range samples[i] {
			after := samples[i+windowSamples][node]
			windows[i].cpu = max(windows[i].cpu, after.cpu-before.cpu)
			windows[i].written = max(windows[i].written, after.written-before.written)
		}
	}
	slices.SortFunc(windows, func(a, b usage) int { return cmp.Compare(a.written, b.written) })
	return windows[idleWindows/2]
}
