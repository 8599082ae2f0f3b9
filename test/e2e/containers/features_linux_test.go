//go:build integration

package containers

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/internal/container/podman"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
	"github.com/supnode/supnode/test/process"
)

var otherArch = map[bool]string{true: "arm64", false: "amd64"}[runtime.GOARCH == "amd64"]

const featureManifest = `name: shop
restart_intensity: {exceeded: wait}
children:
  - id: web
    image: %s/shop/web:1
    pull_secret: login
    bundle: ./dist
    command: ./start
    args: [--flag, 1.10]
    user: app
    umask: "027"
    env: {LD_PRELOAD: /only/in/the/container, LINES: "a\nb"}
    secrets: {PASSWORD: db, KEY: key}
    files: {app.conf: {content: configured}}
    volumes: ["${FILES_DIR}/app.conf:/etc/app.conf:ro"]
    limits: {open_files: 99}
    port: 8000
    container_port: 8080
    ready: {command: [sh, -c, 'test "$SUPNODE_PROBE" = ready && wget -qO- "127.0.0.1:$PORT"'], timeout: 1m}
    init_timeout: 2m
    shutdown_timeout: 1m
`

const start = `#!/bin/sh
echo "user=$(id -u) umask=$(umask) files=$(ulimit -n) $(cat /etc/app.conf) $(cat "$FILES_DIR/app.conf") $(cat motd) port=$PORT"
echo "password=${#PASSWORD} key=$(echo "$KEY" | wc -l) lines=$(echo "$LINES" | wc -l) inherited=[$CONTAINERS_CONF]" > /dev/stderr
touch new 2> /dev/null || echo "the bundle is read-only"
exec /server "$@"
`

func TestContainerHasTheFeaturesOfACommand(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	digest := s.Push("v1", "shop/web:1", "")
	h := s.startHosts(1)
	s.Write("dist/start", start)
	s.Write("dist/motd", "bundled")
	s.Write("shop.yaml", fmt.Sprintf(featureManifest, s.PrivateRegistry))
	h.Run(`echo ` + login + ` | supnode secrets put login; echo password-42 | supnode secrets put db; printf 'key-line-1\nkey-line-2\n' | supnode secrets put key`)
	h.Run("supnode apply --watch 0 shop.yaml")
	h.Await("supnode logs shop/web", "user=1234 umask=0027 files=99 configured configured bundled port=8080",
		"password=11 key=2 lines=2 inherited=[]", "the bundle is read-only", "serving with --flag 1.10")
	s.Contains(h.Run("supnode children show shop web"), s.PrivateRegistry+"/shop/web:1@"+digest)
	if lines := s.RunOn("n1", `cat /proc/[0-9]*/cmdline 2> /dev/null | tr '\0' ' '`); strings.Contains(lines, "password-42") || strings.Contains(lines, "key-line") {
		t.Errorf("a secret is in a command line: %s", lines)
	}
	s.Contains(h.Run(`echo input | supnode exec shop/web -- sh -c 'echo $(id -u) ${#PASSWORD} $(cat motd -); echo oops >&2; exit 3' 2> errors || echo "[$?] $(cat errors)"`),
		"1234 11 bundledinput\n[3] oops")
	s.Contains(h.Run(`script -qec "$BINARY exec shop/web -it -- sh -c 'test -t 0 && echo on a terminal'" /dev/null`), "on a terminal")
	s.Contains(h.Run(`supnode run --from shop/web -- sh -c 'echo $(id -u) ${#PASSWORD} $(cat /etc/app.conf)'`), "1234 11 configured")
	s.Contains(h.Run(`echo input | supnode run --from shop/web -- sh -c 'cat /dev/stdin; echo oops > /dev/stderr' 2> errors; echo "[$(head -n 1 errors)]"`), "input\n[oops]")
	h.Refuses("supnode secrets delete login", "shop")
	h.Await("supnode top", "shop/web")
	h.Run("supnode children signal shop web HUP")
	h.Await("supnode logs shop/web", "got HUP")
	h.Run("supnode children restart shop web")
	h.Await("supnode logs shop/web", "stopped by USR1")

	// The child socket accepts the container's processes. busybox has no client for it, so borrow one.
	if _, err := os.Stat("/usr/bin/curl"); err == nil {
		s.Contains(h.Run(`supnode run socket --wait --image `+registry+`/shop/web:1 -v /usr:/usr:ro -- sh -c `+
			`'ln -s usr/lib usr/lib64 /; /usr/bin/curl -s --unix-socket "$SUPNODE_CHILD_SOCKET" http://me/me'`), `"supervisor":"socket"`)
	}

	s.RunOn("builder", "podman save -q -o web.tar v1")
	s.Contains(h.Run(`supnode run job --wait --image ./web.tar -w /www -- sh -c 'cat index.html; exit 3' || echo " status $?"`), "v1", "status 3")
	s.Contains(h.Run("supnode run created --wait --image ./web.tar -w /nowhere -- pwd"), "/nowhere")
	h.Run(`supnode run stubborn --image ./web.tar --user 1000 --stop-signal SIGTERM --shutdown-timeout 100ms --port 8001 --container-port 80 --ready-tcp localhost:80 --ready-timeout 30s`)
	h.Run("supnode children stop stubborn main")
	s.Contains(h.Run("supnode children show stubborn main"), "did not stop within")
	// logger is busybox's only client for datagram sockets.
	s.Write("notify.sh", `ln -s "$NOTIFY_SOCKET" /dev/log; httpd -p 81 -h /www; logger "$(printf '\nREADY=1\n.')"; exec sleep 1000`)
	h.Run(`supnode run notify --image ./web.tar --ready-notify --init-timeout 2m --port 8002 --container-port 80 -- sh -c "$(cat notify.sh)"`)
	forward := exec.CommandContext(t.Context(), h.Binary, "forward", "9081", "notify/main:81", "--addr", h.Node("n1").Admin)
	process.Start(t, forward).Await("another port of the container", func() error { body, _ := harness.Get("127.0.0.1:9081"); return harness.Lacks(body, "v1") })
	h.Run("supnode sup stop notify")
	s.Write("kinds.yaml", `{name: kinds, children: [{id: each, image: ./web.tar, per_node: true, on_disconnect: keep},
  {id: cron, image: ./web.tar, args: [echo, on time], schedule: {cron: "0 0 1 1 *"}}]}`)
	h.Run("supnode apply --watch 0 kinds.yaml; supnode schedules run kinds cron")
	h.Await("supnode logs kinds/each@n1; supnode logs kinds/cron", "serving with defaults", "on time")
	h.Run("supnode sup stop kinds")
	h.awaitClean()
	h.Run("supnode sup stop shop")
	await.Nil(t, "Podman's secrets to be removed", func() error {
		return harness.Lacks("["+s.RunOn("n1", "podman secret ls --format '{{.Name}}'")+"]", "[]")
	})

	s.Push("foreign", "shop/foreign:1", "--arch "+otherArch)
	s.Write("outside/.keep", "")
	s.Must(os.Symlink(s.Path("outside"), s.Path("volumes/link")))
	for fields, cause := range map[string]string{
		"image: " + registry + "/shop/web:2":                                                    "manifest unknown",
		"image: " + s.PrivateRegistry + "/shop/web:1":                                           "unauthorized",
		"image: " + registry + "/shop/foreign:1":                                                "built for linux/" + otherArch,
		"image: " + registry + "/other/web":                                                     "exec.containers.images",
		"image: " + registry + "/shop/web:1, pull_secret: missing":                              `"missing" does not exist`,
		"image: " + registry + "/shop/web:1, volumes: ['" + s.Path("volumes/missing") + ":/a']": "does not exist on this node",
		"image: " + registry + "/shop/web:1, volumes: ['" + s.Path("volumes/link") + ":/a']":    "exec.containers.volumes",
	} {
		s.Write("bad.yaml", "{name: bad, children: [{id: web, "+fields+"}]}")
		h.Refuses("supnode apply --dry-run bad.yaml", cause)
	}
}

func TestEngineResolvesAndCollectsImages(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("mine", "shop/mine:1", "")
	s.Push("adopted", "shop/adopted:1", "")
	single := s.Push("v1", "shop/single:1", "")
	s.Build("foreign", "--arch "+otherArch)
	index := s.RunOn("builder", `{ podman manifest create both; podman manifest add both containers-storage:localhost/v1
		podman manifest add both containers-storage:localhost/foreign
		podman manifest push -q --all --digestfile digest both docker://`+registry+`/shop/web:1; } > /dev/null 2>&1; cat digest`)
	s.RunOn("n1", "podman pull -q "+registry+"/shop/mine:1")
	s.UseStorage("n1")
	config := podman.Config{DataDir: s.Path("."), Allows: func(string) bool { return true }, Log: hclog.NewNullLogger()}
	e := podman.New(config)
	// The second pull finds an image with several digests, of which the registry's must be chosen.
	for _, c := range []struct{ name, digest string }{{"web", index}, {"single", single}, {"mine", ""}, {"adopted", ""}} {
		got, err := e.Pull(t.Context(), sup.Image(s.PrivateRegistry+"/shop/"+c.name+":1"), []byte(login))
		if err != nil || c.digest != "" && string(got.Digest) != c.digest || got.StopSignal != "SIGUSR1" {
			t.Fatalf("%s: got %+v, %v; want %s", c.name, got, err, c.digest)
		}
	}
	e.Close()
	s.RunOn("n1", "podman tag "+s.PrivateRegistry+"/shop/adopted:1 precious")
	e = podman.New(config)
	defer e.Close()
	stored := func(want int) {
		t.Helper()
		if got := s.RunOn("n1", "podman images --quiet | sort -u"); len(strings.Fields(got)) != want {
			t.Errorf("want %d images:\n%s", want, s.RunOn("n1", "podman images"))
		}
	}
	s.Must(e.Collect(t.Context(), nil, time.Hour))
	s.Must(e.Collect(t.Context(), []sup.Image{sup.Image(s.PrivateRegistry + "/shop/web@" + index)}, 0))
	stored(3)
	s.Must(e.Collect(t.Context(), nil, 0))
	stored(2)
	s.Contains(s.RunOn("n1", "podman images"), "shop/mine", "precious")

	t.Setenv("PATH", "")
	s.Contains(fmt.Sprint(e.Check("nginx")), "podman is not in PATH")
}

// BenchmarkStart compares the time until a container's program runs, from `podman run` and from a
// request to a node. The program reports by connecting to the benchmark.
func BenchmarkStart(b *testing.B) {
	s := enter(b)
	if s == nil {
		return
	}
	image := registry + "/shop/web@" + s.Push("v1", "shop/web:1", "")
	h := s.startHosts(1)
	listener, err := net.Listen("tcp", "127.0.0.1:9000")
	s.Must(err)
	h.Run("echo '{name: shop}' | supnode sup start -")
	starts := map[string]func(){
		"podman": func() { s.RunOn("n1", "podman run --rm --cgroups=disabled --network host "+image+" nc 127.0.0.1 9000") },
		"supnode": func() {
			child := fmt.Sprintf(`{"id": "w", "restart": "temporary", "image": %q, "args": ["nc", "127.0.0.1", 9000]}`, image)
			res, err := client.Post("http://"+h.Node("n1").Admin+"/v1/supervisors/shop/children", "application/json", strings.NewReader(child))
			s.Must(err)
			if res.Body.Close(); res.StatusCode >= 300 {
				b.Fatal(res.Status)
			}
		},
	}
	times := map[string][]time.Duration{}
	for range 21 {
		for _, name := range []string{"supnode", "podman"} {
			accepted := make(chan time.Time, 1)
			go func() {
				if conn, err := listener.Accept(); err == nil {
					accepted <- time.Now()
					conn.Close()
				}
			}()
			began := time.Now()
			starts[name]()
			times[name] = append(times[name], (<-accepted).Sub(began))
			h.awaitClean()
			time.Sleep(300 * time.Millisecond) // for the node's sweep
		}
	}
	median := func(name string) float64 { slices.Sort(times[name]); return times[name][10].Seconds() * 1000 }
	b.ReportMetric(median("podman"), "podman-ms")
	b.ReportMetric(median("supnode"), "supnode-ms")
	b.ReportMetric(median("supnode")/median("podman"), "ratio")
}
