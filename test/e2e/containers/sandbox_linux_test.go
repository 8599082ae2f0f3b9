package containers

import (
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// envBinary holds the path of supnode inside the namespaces.
const envBinary = "CONTAINERS_TEST_SUPNODE"

func TestMain(m *testing.M) {
	machine.ExitIfShort()
	if os.Getenv(envBinary) != "" {
		os.Exit(m.Run())
	}
	os.Exit(machine.Run(m))
}

// isolate prepares the namespaces. crun needs cgroup v2, even with cgroups disabled.
const isolate = `set -e
ip link set lo up
mount -t cgroup2 none /sys/fs/cgroup 2> /dev/null || test -e /sys/fs/cgroup/cgroup.controllers
mkdir -p /var/lib/containers /var/lib/cni
for dir in /run /dev/shm /var/lib/containers /var/lib/cni; do mount -t tmpfs none $dir; done
iptables -t nat -S > /dev/null
exec catatonit -- "$@"
`

// A sandbox has a registry on loopback, and a separate Podman storage for each name.
type sandbox struct {
	testing.TB
	dir      string
	registry *exec.Cmd
	private  string // the address of the same registry behind a password

	config func(node string) string // if set, more text for the config files of startHosts
	allow  []string                 // programs that those nodes may run outside containers

	stall   atomic.Bool  // private leaves downloads unanswered
	stalled atomic.Int32 // how many it has
}

const registry, login = "127.0.0.1:5000", "deploy:s3cret-of-the-registry"

// enter runs the calling test again in new namespaces and returns nil. There it returns the sandbox.
func enter(t testing.TB) *sandbox {
	machine.SkipUnlessLong(t)
	return enterQuickly(t)
}

// enterQuickly is enter for a test of the standard suite.
func enterQuickly(t testing.TB) *sandbox {
	if os.Getenv(envBinary) != "" {
		return newSandbox(t)
	}
	for _, program := range strings.Fields("podman crun conmon catatonit busybox docker-registry iptables ip unshare") {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("needs %s", program)
		}
	}
	unshare := strings.Fields("--mount --net --pid --fork --kill-child --mount-proc sh -c")
	if out, err := exec.Command("unshare", append(unshare, isolate, "sh", "true")...).CombinedOutput(); err != nil {
		t.Skipf("needs root for namespaces, cgroup v2 and NAT: %v %s", err, out)
	}
	args := []string{isolate, "sh", os.Args[0], "-test.v", "-test.run=^" + t.Name() + "$", "-test.timeout=" + flag.Lookup("test.timeout").Value.String()}
	if _, isBenchmark := t.(*testing.B); isBenchmark {
		args = append(args, "-test.bench=^"+t.Name()+"$", "-test.benchtime=1x")
	}
	cmd := exec.Command("unshare", append(unshare, args...)...)
	cmd.Env = append(os.Environ(), envBinary+"="+machine.Program(t, "cmd/supnode"))
	out, err := cmd.CombinedOutput()
	switch {
	case err != nil:
		t.Fatalf("%v\n%s", err, out)
	case strings.Contains(string(out), "--- SKIP"):
		t.Skipf("%s", out)
	}
	if _, isBenchmark := t.(*testing.B); isBenchmark || testing.Verbose() {
		fmt.Printf("%s", out)
	}
	return nil
}

func newSandbox(t testing.TB) *sandbox {
	s := &sandbox{TB: t, dir: t.TempDir()}
	s.write("registry.yaml", fmt.Sprintf("{version: 0.1, storage: {inmemory: {}}, http: {addr: %q}}", registry))
	s.registry = exec.Command("docker-registry", "serve", s.path("registry.yaml"))
	s.must(s.registry.Start())
	t.Cleanup(s.stopRegistry)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: registry})
	private := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.stall.Load() && strings.Contains(r.URL.Path, "/blobs/") {
			s.stalled.Add(1)
			<-r.Context().Done()
			return
		}
		if user, password, _ := r.BasicAuth(); user+":"+password == login {
			proxy.ServeHTTP(w, r)
			return
		}
		w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprint(w, `{"errors": [{"code": "UNAUTHORIZED", "message": "authentication required"}]}`)
	}))
	t.Cleanup(private.Close)
	s.private = private.Listener.Addr().String()
	const insecure = "[[registry]]\nlocation = %q\ninsecure = true\n"
	t.Setenv("CONTAINERS_REGISTRIES_CONF", s.write("registries.conf", fmt.Sprintf(insecure+insecure, registry, s.private)))
	// Some builds of Podman ignore the variable.
	s.run("builder", `conf=/etc/containers/registries.conf; [ ! -e $conf ] || mount --bind registries.conf $conf`)
	await.Nil(t, "the registry", func() error { _, err := get(registry); return err })
	s.build("probe", "")
	if out, err := s.try("builder", "podman run --rm --init --cgroups=disabled probe true"); err != nil {
		t.Skipf("needs a host on which Podman can run a static busybox on a bridge: %v %s", err, out)
	}
	return s
}

func (s *sandbox) stopRegistry() {
	_ = s.registry.Process.Kill() // it may be stopped already
	_ = s.registry.Wait()
}

func (s *sandbox) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *sandbox) path(name string) string { return filepath.Join(s.dir, name) }

func (s *sandbox) write(name, text string) string {
	s.must(errors.Join(os.MkdirAll(filepath.Dir(s.path(name)), 0o755), os.WriteFile(s.path(name), []byte(text), 0o755)))
	return s.path(name)
}

// useStorage makes the processes that start from now on use a host's Podman storage.
func (s *sandbox) useStorage(host string) {
	// The default limits may be above what the test is allowed.
	s.Setenv("CONTAINERS_CONF", s.writeOnce(host+".containers.conf", fmt.Sprintf(`
containers.default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
network.network_config_dir = "/run/networks"
engine = {tmp_dir = "/run/%s/libpod", lock_type = "file", cgroup_manager = "cgroupfs", events_logger = "none", runtime = %q, conmon_path = [%q]}`,
		host, inPath("crun"), inPath("conmon"))))
	s.Setenv("CONTAINERS_STORAGE_CONF", s.writeOnce(host+".storage.conf", fmt.Sprintf(
		`storage = {driver = "overlay", graphroot = "/var/lib/containers/%s", runroot = "/run/%[1]s/storage"}`, host)))
}

// inPath lets PATH select another build of Podman with its runtime. Podman prefers those in /usr/bin.
func inPath(program string) string {
	path, _ := exec.LookPath(program) // enter has checked it
	return path
}

func (s *sandbox) writeOnce(name, text string) string {
	if _, err := os.Stat(s.path(name)); err == nil {
		return s.path(name)
	}
	return s.write(name, text)
}

// try runs a shell script with a host's storage.
func (s *sandbox) try(host, script string) (string, error) {
	s.useStorage(host)
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = s.dir
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (s *sandbox) run(host, script string) string {
	s.Helper()
	out, err := s.try(host, script)
	if err != nil {
		s.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

// server serves the image's version, and appends its incarnation to a trace. Only the image's stop
// signal ends it.
const server = `#!/bin/sh
trap '' TERM
trap 'kill -9 $httpd; while pidof httpd > /dev/null; do usleep 10000; done; echo stopped by USR1; exit 0' USR1
trap 'echo got HUP' HUP
httpd -f -p "${PORT:-80}" -h /www & httpd=$!
echo "serving with $*"
while :; do
  [ ! -d /trace ] || echo "$SUPNODE_INCARNATION" >> "/trace/$SUPNODE_CHILD"
  usleep 100000
done
`

// build creates an image from busybox in the storage of the host "builder".
func (s *sandbox) build(name, flags string) {
	s.Helper()
	s.write("root/server", server)
	s.write("root/www/index.html", name)
	s.write("root/etc/passwd", "app:x:1234:1234::/:/bin/sh\n")
	s.run("builder", `[ -d root/bin ] || { mkdir root/bin; cp "$(command -v busybox)" root/bin/busybox
		for name in $(busybox --list | grep -vx busybox); do ln -s busybox "root/bin/$name"; done; }
		tar -cC root . | podman import -q --change 'STOPSIGNAL SIGUSR1' --change 'CMD ["/server", "defaults"]' `+flags+" - "+name)
}

// withHealthcheck derives an image with a HEALTHCHECK from another.
func (s *sandbox) withHealthcheck(base, name, script string) {
	s.Helper()
	s.write("context/Containerfile", fmt.Sprintf("FROM %s\nHEALTHCHECK --timeout=1m CMD %s\n", base, script))
	s.run("builder", "podman build -q --format docker --pull=never -t "+name+" context")
}

// expand replaces VOLUMES and REGISTRY in a manifest.
func (s *sandbox) expand(manifest string) string {
	return strings.NewReplacer("VOLUMES", s.path("volumes"), "REGISTRY", registry).Replace(manifest)
}

// push builds an image that serves a version, stores it in the registry and returns its digest.
func (s *sandbox) push(version, name, flags string) string {
	s.Helper()
	s.build(version, flags)
	return s.run("builder", fmt.Sprintf("podman push -q --digestfile digest %s %s/%s; cat digest", version, registry, name))
}

// contains fails unless text has all of the words.
func (s *sandbox) contains(text string, words ...string) {
	s.Helper()
	if err := lacks(text, words...); err != nil {
		s.Error(err)
	}
}

func lacks(text string, words ...string) error {
	for _, word := range words {
		if !strings.Contains(text, word) {
			return fmt.Errorf("%q is not in:\n%s", word, text)
		}
	}
	return nil
}
