//go:build integration

package containers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/harness"
)

// intercept makes the nodes that start from now on run a script instead of a program. The script finds
// the program in $real and the test's directory in $dir.
func (s *sandbox) intercept(program, script string) {
	real, err := exec.LookPath(program)
	s.Must(err)
	s.Write("bin/"+program, fmt.Sprintf("#!/bin/sh\nreal=%s dir=%s\n%s\nexec $real \"$@\"\n", real, s.Path("."), script))
	s.Setenv("PATH", s.Path("bin")+":"+os.Getenv("PATH"))
}

func (s *sandbox) awaitFile(name string) {
	s.Helper()
	await.Nil(s.TB, name, func() error { _, err := os.Stat(s.Path(name)); return err })
}

func TestPodmanCannotStartASecondCopy(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	h := s.startHosts(1)
	h.Run("supnode run web --image " + registry + "/shop/web:1")
	h.Await("supnode logs web", "serving")
	// The node and the podman that conmon runs on exit would both remove the stopped container, and
	// the restart would fail for that reason. So the node is paused, and conmon finds true in its place.
	s.Must(h.Node("n1").Pause())
	out, err := s.On("n1").Try(`id=$(podman ps --quiet) podman=$(realpath "$(command -v podman)")
		exec 3< "$podman"
		mount --bind /bin/true "$podman"
		trap 'umount --lazy "$podman"' EXIT
		/dev/fd/3 restart --time 0 "$id" > restart.out 2>&1 || { cat restart.out; false; }`)
	s.Must(h.Node("n1").Resume())
	if err == nil {
		t.Fatalf("podman restart succeeded: %s", out)
	}
	s.Contains(out, ".permit")
}

func TestProbesDoNotNeedPodman(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	s.intercept("podman", `while [ -e $dir/locked ]; do sleep 0.1; done`)
	h := s.startHosts(1)
	s.Write("shop.yaml", s.Expand(`{name: shop, children: [{id: web, image: "REGISTRY/shop/web:1", volumes: ["VOLUMES:/v"],
  liveness: {command: [sh, -c, 'echo probed >> /v/probes; [ ! -e /v/hang ] || { mv /v/hang /v/hung; sleep 777; true; }'], interval: 100ms, timeout: 3s, failures: 1000}}]}`))
	h.Run("supnode apply --watch 0 shop.yaml")
	s.Write("locked", "")
	s.Write("volumes/hang", "")
	s.awaitFile("volumes/hung")
	s.Write("volumes/probes", "")
	h.Await("cat volumes/probes", "probed")
	s.Must(os.Remove(s.Path("locked")))
	h.Await(`cat /proc/[0-9]*/cmdline 2> /dev/null | tr '\0' '\n' | grep -cx 77[7] | sed 's/.*/[&]/'`, "[0]")
	h.Run("supnode nodes restart n1")
	s.Write("volumes/probes", "")
	h.Await("cat volumes/probes", "probed")
}

func TestDrainWaitsForThePullOfItsTarget(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	s.intercept("podman", `case " $* " in *" pull "*) while [ -e $dir/slow ]; do touch $dir/pulling; sleep 0.1; done;; esac`)
	h := s.startHosts(3)
	h.Run("supnode nodes drain n2; supnode nodes drain n3")
	h.Run("supnode run shop --image " + registry + "/shop/web:1")
	s.Write("slow", "")
	h.Run("supnode nodes undrain n2; supnode nodes drain n1")
	s.awaitFile("pulling")
	if children, err := h.running("n1"); err != nil || len(children) != 1 || children[0].Node != "n1" {
		t.Fatalf("during the pull of n2, the children are %+v, %v, want one that runs on n1", children, err)
	}
	h.Await("supnode nodes drain n1 --wait --timeout 2s", "supnode images list")
	s.Must(os.Remove(s.Path("slow")))
	h.Run("supnode nodes drain n1 --wait")
	h.Await("supnode ps shop", "n2")
}

func TestTimersDoNotMeasurePodman(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	s.intercept("podman", `case " $* " in *" run "*) [ ! -e $dir/slow ] || sleep 5;; esac`)
	h := s.startHosts(1)
	s.Write("slow", "")
	const image = " --image " + registry + "/shop/web:1 "
	h.Refuses("supnode run crash --ready-after 4s"+image+"-- sh -c 'sleep 0.5; echo no-database; exit 1'", "no-database")
	h.Run("supnode run web --init-timeout 3s --shutdown-timeout 3s" + image)
	h.Await("supnode logs web", "serving")

	// The removal of the container waits for this lock, as it does during a pull.
	lock, err := os.OpenFile("/var/lib/containers/n1/storage.lock", os.O_RDWR, 0)
	s.Must(err)
	s.Must(unix.FcntlFlock(lock.Fd(), unix.F_SETLKW, &unix.Flock_t{Type: unix.F_WRLCK}))
	_, _ = h.Try("timeout 6 $BINARY children stop web main") // it outlasts shutdown_timeout
	s.Must(lock.Close())
	h.Await("supnode children show web main", "stopped")
	if out := h.Run("supnode children show web main"); strings.Contains(out, "did not stop") {
		t.Error("the program stopped in time, but was reported as killed")
	}
}

func TestFirewallAppliesToMappedPort(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Push("v1", "shop/web:1", "")
	h := s.startHosts(1)
	h.Run("supnode run web --port 8000 --container-port 80 --image " + registry + "/shop/web:1")
	const get, rule = "timeout 2 busybox wget -qO- 127.0.0.1:8000", " INPUT -p tcp --dport 8000 -j REJECT"
	for _, change := range []string{"true", "supnode nodes restart --all", "supnode restart web"} {
		h.Run(change)
		await.Nil(t, "the port to reach the container after "+change, func() error {
			out, _ := s.Try(get)
			return harness.Lacks(out, "v1")
		})
		h.Run("iptables -A" + rule)
		if out, _ := s.Try(get); strings.Contains(out, "v1") {
			t.Errorf("after %s, the firewall lets a client pass", change)
		}
		h.Run("iptables -D" + rule)
	}
}

func TestExec(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.Build("v1", "")
	s.RunOn("builder", "podman run -di --name c --cgroups=disabled --network host --user app -w /www -e A=1 -e B=2 --stop-timeout 0 v1 sleep 1000")
	conmon, err := strconv.Atoi(s.RunOn("builder", "podman inspect -f '{{.State.ConmonPid}}' c"))
	s.Must(err)
	var stdout, stderr bytes.Buffer
	status, err := podman.Exec(t.Context(), conmon, nil, podman.Process{
		Args: []string{"sh", "-c", `echo "$(id -u) $PWD $A $B $(cat)"; grep Seccomp: /proc/self/status >&2; exit 7`},
		Env:  []string{"B=3"}, Stdin: strings.NewReader("input"), Stdout: &stdout, Stderr: &stderr,
	})
	if got := fmt.Sprintf("%d %v %q %q", status, err, &stdout, &stderr); got != `7 <nil> "1234 /www 1 3 input\n" "Seccomp:\t2\n"` {
		t.Errorf("got %s", got)
	}
	if status, err = podman.Exec(t.Context(), conmon, nil, podman.Process{Args: []string{"missing"}, Stderr: &stderr}); status == 0 || err != nil {
		t.Errorf("a missing program gives %d, %v", status, err)
	}
	s.Contains(stderr.String(), "missing")

	dir, err := os.MkdirTemp("/sys/fs/cgroup", "supnode-test-")
	s.Must(err)
	defer os.Remove(dir)
	cgroup, err := os.Open(dir)
	s.Must(err)
	defer cgroup.Close()
	_, err = podman.Exec(t.Context(), conmon, cgroup, podman.Process{Args: []string{"cat", "/proc/self/cgroup"}, Stdout: &stdout})
	s.Must(err)
	s.Contains(stdout.String(), filepath.Base(dir))

	primary, replica := s.openTerminal()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		_, err := podman.Exec(ctx, conmon, nil, podman.Process{Args: []string{"sh", "-c", "stty size; sleep 1000"}, Terminal: replica})
		replica.Close()
		ended <- err
	}()
	line := make([]byte, 100)
	n, _ := primary.Read(line)
	s.Contains(string(line[:n]), "33 99")
	if cancel(); !errors.Is(<-ended, context.Canceled) {
		t.Error("the program was not canceled")
	}
	s.RunOn("builder", "podman rm -f c")
	await.Nil(t, "the container to be gone", func() error {
		_, err := podman.Exec(t.Context(), conmon, nil, podman.Process{Args: []string{"true"}})
		return harness.Lacks(fmt.Sprint(err), podman.ErrNotRunning.Error())
	})
}

func (s *sandbox) openTerminal() (primary, replica *os.File) {
	primary, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	s.Must(err)
	s.Cleanup(func() { primary.Close() })
	fd := int(primary.Fd())
	n, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	s.Must(errors.Join(err, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0), unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 33, Col: 99})))
	replica, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	s.Must(err)
	return primary, replica
}
