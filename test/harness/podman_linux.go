package harness

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/supnode/supnode/test/await"
)

const (
	// Registry is the address of a sandbox's image registry.
	Registry = "127.0.0.1:5000"
	// RegistryLogin is the user and password of Podman.PrivateRegistry.
	RegistryLogin = "deploy:s3cret-of-the-registry"
	// Builder is the host in whose storage a test builds its images. It runs no node.
	Builder = "builder"
)

// Podman is a sandbox's registry, and a separate Podman storage for each host name.
type Podman struct {
	PrivateRegistry string       // the address of Registry behind a password
	Stall           atomic.Bool  // makes PrivateRegistry leave downloads unanswered
	Stalled         atomic.Int32 // the number of such downloads

	builder  *Shell
	registry *exec.Cmd
}

func startPodman(t testing.TB) *Podman {
	p := &Podman{}
	p.builder = NewShell(t, t.TempDir(), func() []string { return p.hostEnv(Builder) })
	s := p.builder
	config := s.Write("registry.yaml",
		fmt.Sprintf("{version: 0.1, storage: {inmemory: {}, delete: {enabled: true}}, http: {addr: %q}}", Registry))
	p.registry = exec.Command("docker-registry", "serve", config)
	accessLog, err := os.Create(s.Path("registry.log"))
	s.Must(err)
	defer accessLog.Close()
	p.registry.Stdout = accessLog
	s.Must(p.registry.Start())
	t.Cleanup(p.StopRegistry)
	private := httptest.NewServer(http.HandlerFunc(p.servePrivate))
	t.Cleanup(private.Close)
	p.PrivateRegistry = private.Listener.Addr().String()
	const insecure = "[[registry]]\nlocation = %q\ninsecure = true\n"
	t.Setenv("CONTAINERS_REGISTRIES_CONF", s.Write("registries.conf", fmt.Sprintf(insecure+insecure, Registry, p.PrivateRegistry)))
	p.UseStorage(Builder)
	// Some builds of Podman ignore the variable.
	p.RunOn(Builder, `conf=/etc/containers/registries.conf; [ ! -e $conf ] || mount --bind registries.conf $conf`)
	await.Nil(t, "the registry", func() error { _, err := Get(Registry); return err })
	p.Build("probe", "")
	if out, err := s.Try("podman run --rm --init --cgroups=disabled probe true"); err != nil {
		t.Skipf("needs a host on which Podman can run a static busybox on a bridge: %v %s", err, out)
	}
	return p
}

func (p *Podman) servePrivate(w http.ResponseWriter, r *http.Request) {
	if p.Stall.Load() && strings.Contains(r.URL.Path, "/blobs/") {
		p.Stalled.Add(1)
		<-r.Context().Done()
		return
	}
	if user, password, _ := r.BasicAuth(); user+":"+password == RegistryLogin {
		httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: Registry}).ServeHTTP(w, r)
		return
	}
	w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusUnauthorized)
	fmt.Fprint(w, `{"errors": [{"code": "UNAUTHORIZED", "message": "authentication required"}]}`)
}

// RegistryRequests returns the number of requests that the registry has answered.
func (p *Podman) RegistryRequests() int { return strings.Count(p.builder.Read("registry.log"), "\n") }

// StopRegistry makes every further pull fail.
func (p *Podman) StopRegistry() {
	_ = p.registry.Process.Kill() // it may be stopped already
	_ = p.registry.Wait()
}

// UseStorage selects the storage of the processes that the test starts without a Shell. It is that
// of Builder at first.
func (p *Podman) UseStorage(host string) {
	for _, variable := range p.storageEnv(host) {
		name, value, _ := strings.Cut(variable, "=")
		p.builder.Setenv(name, value)
	}
}

func (p *Podman) storageEnv(host string) []string {
	// The default limits may be above what the test is allowed.
	containers := p.writeOnce(host+".containers.conf", fmt.Sprintf(`
containers.default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
network.network_config_dir = "/run/networks"
engine = {tmp_dir = "/run/%s/libpod", lock_type = "file", cgroup_manager = "cgroupfs", events_logger = "none", runtime = %q, conmon_path = [%q]}`,
		host, inPath("crun"), inPath("conmon")))
	storage := p.writeOnce(host+".storage.conf", fmt.Sprintf(
		`storage = {driver = "overlay", graphroot = "/var/lib/containers/%s", runroot = "/run/%[1]s/storage"}`, host))
	return []string{"CONTAINERS_CONF=" + containers, "CONTAINERS_STORAGE_CONF=" + storage}
}

func (p *Podman) hostEnv(host string) []string {
	return append(p.storageEnv(host), "BINARY="+os.Getenv(envSandbox))
}

// inPath lets PATH select another build of Podman with its runtime. Podman prefers those in /usr/bin.
func inPath(program string) string {
	path, _ := exec.LookPath(program) // EnterSandbox has checked it
	return path
}

func (p *Podman) writeOnce(name, text string) string {
	if _, err := os.Stat(p.builder.Path(name)); err == nil {
		return p.builder.Path(name)
	}
	return p.builder.Write(name, text)
}

// On returns a shell in the sandbox's directory whose podman uses the storage of a host.
func (p *Podman) On(host string) *Shell {
	return NewShell(p.builder.TB, p.builder.dir, func() []string { return p.hostEnv(host) })
}

// RunOn is like On(host).Run, but logs the script only if it fails.
func (p *Podman) RunOn(host, script string) string {
	p.builder.Helper()
	out, err := p.On(host).Try(script)
	if err != nil {
		p.builder.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

// server serves the image's name, and appends its incarnation to a trace. Only the image's stop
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

// Build creates an image from busybox in the storage of Builder. The image serves its name over
// HTTP on $PORT or 80. flags are passed to podman import.
func (p *Podman) Build(name, flags string) {
	p.builder.Helper()
	p.builder.Write("root/server", server)
	p.builder.Write("root/www/index.html", name)
	p.builder.Write("root/etc/passwd", "app:x:1234:1234::/:/bin/sh\n")
	p.RunOn(Builder, `[ -d root/bin ] || { mkdir root/bin; cp "$(command -v busybox)" root/bin/busybox
		for name in $(busybox --list | grep -vx busybox); do ln -s busybox "root/bin/$name"; done; }
		tar -cC root . | podman import -q --change 'STOPSIGNAL SIGUSR1' --change 'CMD ["/server", "defaults"]' `+flags+" - "+name)
}

// BuildWithHealthcheck derives an image with a HEALTHCHECK from another.
func (p *Podman) BuildWithHealthcheck(base, name, script string) {
	p.builder.Helper()
	p.builder.Write("context/Containerfile", fmt.Sprintf("FROM %s\nHEALTHCHECK --timeout=1m CMD %s\n", base, script))
	p.RunOn(Builder, "podman build -q --format docker --pull=never -t "+name+" context")
}

// Push builds an image that serves a version, stores it in the registry and returns its digest.
func (p *Podman) Push(version, name, flags string) string {
	p.builder.Helper()
	p.Build(version, flags)
	return p.RunOn(Builder, fmt.Sprintf("podman push -q --digestfile digest %s %s/%s; cat digest", version, Registry, name))
}

// Expand replaces VOLUMES and REGISTRY in a manifest.
func (p *Podman) Expand(manifest string) string {
	return strings.NewReplacer("VOLUMES", p.builder.Path("volumes"), "REGISTRY", Registry).Replace(manifest)
}
