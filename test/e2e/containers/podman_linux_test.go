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

	"github.com/supnode/supnode/internal/podman"
	"github.com/supnode/supnode/test/await"
)

// intercept makes the nodes that start from now on run a script instead of a program. The script finds
// the program in $real and the test's directory in $dir.
func (s *sandbox) intercept(program, script string) {
	real, err := exec.LookPath(program)
	s.must(err)
	s.write("bin/"+program, fmt.Sprintf("#!/bin/sh\nreal=%s dir=%s\n%s\nexec $real \"$@\"\n", real, s.dir, script))
	s.Setenv("PATH", s.path("bin")+":"+os.Getenv("PATH"))
}

func (s *sandbox) awaitFile(name string) {
	s.Helper()
	await.Nil(s.TB, name, func() error { _, err := os.Stat(s.path(name)); return err })
}

func TestPodmanCannotStartASecondCopy(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.push("v1", "shop/web:1", "")
	h := s.startHosts(1, steadyLease)
	h.cli("supnode run web --image " + registry + "/shop/web:1")
	h.awaitOutput("supnode logs web", "serving")
	// The node and the podman that conmon runs on exit would both remove the stopped container, and
	// the restart would fail for that reason. So the node is paused, and conmon finds true in its place.
	s.must(h.Node("n1").Pause())
	out, err := s.try("n1", `id=$(podman ps --quiet) podman=$(realpath "$(command -v podman)")
		exec 3< "$podman"
		mount --bind /bin/true "$podman"
		trap 'umount --lazy "$podman"' EXIT
		/dev/fd/3 restart --time 0 "$id" > restart.out 2>&1 || { cat restart.out; false; }`)
	s.must(h.Node("n1").Resume())
	if err == nil {
		t.Fatalf("podman restart succeeded: %s", out)
	}
	s.contains(out, ".permit")
}

func TestProbesDoNotNeedPodman(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.push("v1", "shop/web:1", "")
	s.intercept("podman", `while [ -e $dir/locked ]; do sleep 0.1; done`)
	h := s.startHosts(1, steadyLease)
	s.write("shop.yaml", s.expand(`{name: shop, children: [{id: web, image: "REGISTRY/shop/web:1", volumes: ["VOLUMES:/v"],
  liveness: {command: [sh, -c, 'echo probed >> /v/probes; [ ! -e /v/hang ] || { mv /v/hang /v/hung; sleep 777; true; }'], interval: 100ms, timeout: 3s, failures: 1000}}]}`))
	h.cli("supnode apply --watch 0 shop.yaml")
	s.write("locked", "")
	s.write("volumes/hang", "")
	s.awaitFile("volumes/hung")
	s.write("volumes/probes", "")
	h.awaitOutput("cat volumes/probes", "probed")
	s.must(os.Remove(s.path("locked")))
	h.awaitOutput(`cat /proc/[0-9]*/cmdline 2> /dev/null | tr '\0' '\n' | grep -cx 77[7] | sed 's/.*/[&]/'`, "[0]")
	h.cli("supnode nodes restart n1")
	s.write("volumes/probes", "")
	h.awaitOutput("cat volumes/probes", "probed")
}

func TestTimersDoNotMeasurePodman(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.push("v1", "shop/web:1", "")
	s.intercept("podman", `case " $* " in *" run "*) [ ! -e $dir/slow ] || sleep 5;; esac`)
	h := s.startHosts(1, steadyLease)
	s.write("slow", "")
	const image = " --image " + registry + "/shop/web:1 "
	h.refuses("supnode run crash --ready-after 4s"+image+"-- sh -c 'sleep 0.5; echo no-database; exit 1'", "no-database")
	h.cli("supnode run web --init-timeout 3s --shutdown-timeout 3s" + image)
	h.awaitOutput("supnode logs web", "serving")

	// The removal of the container waits for this lock, as it does during a pull.
	lock, err := os.OpenFile("/var/lib/containers/n1/storage.lock", os.O_RDWR, 0)
	s.must(err)
	s.must(unix.FcntlFlock(lock.Fd(), unix.F_SETLKW, &unix.Flock_t{Type: unix.F_WRLCK}))
	_, _ = h.tryCLI("n1", "timeout 6 $"+envBinary+" children stop web main") // it outlasts shutdown_timeout
	s.must(lock.Close())
	h.awaitOutput("supnode children show web main", "stopped")
	if out := h.cli("supnode children show web main"); strings.Contains(out, "did not stop") {
		t.Error("the program stopped in time, but was reported as killed")
	}
}

func TestInterruptedStartLeavesNoDeadPort(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.push("v1", "shop/web:1", "")
	for program, mapped := range map[string]string{
		"iptables": `-t nat -S | grep -q -- '-A [A-Z-]*HOSTPORT-DNAT.* 8000 '`,
		"nft":      `list table inet netavark 2> /dev/null | grep -q 'dport 8000 dnat'`,
	} {
		if _, err := exec.LookPath(program); err == nil { // Podman uses one of them
			s.intercept(program, `$real "$@"; status=$?
if [ -e $dir/hold ] && $real `+mapped+`; then mv $dir/hold $dir/held; sleep 1000; fi
exit $status`)
		}
	}
	h := s.startHosts(1, steadyLease)
	h.cli("supnode run web --port 8000 --container-port 80 --image " + registry + "/shop/web:1; supnode stop web/main")
	s.write("hold", "")
	h.cli("exec > /dev/null 2>&1; supnode children restart web main &")
	s.awaitFile("held")
	s.must(h.Node("n1").Kill())
	h.start("n1")
	h.awaitReady()
	await.Nil(t, "the port to reach the next container", func() error {
		out, _ := s.try("builder", "timeout 2 busybox wget -qO- 127.0.0.1:8000")
		return lacks(out, "v1")
	})
}

func TestExec(t *testing.T) {
	s := enter(t)
	if s == nil {
		return
	}
	s.build("v1", "")
	s.run("builder", "podman run -di --name c --cgroups=disabled --network host --user app -w /www -e A=1 -e B=2 --stop-timeout 0 v1 sleep 1000")
	conmon, err := strconv.Atoi(s.run("builder", "podman inspect -f '{{.State.ConmonPid}}' c"))
	s.must(err)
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
	s.contains(stderr.String(), "missing")

	dir, err := os.MkdirTemp("/sys/fs/cgroup", "supnode-test-")
	s.must(err)
	defer os.Remove(dir)
	cgroup, err := os.Open(dir)
	s.must(err)
	defer cgroup.Close()
	_, err = podman.Exec(t.Context(), conmon, cgroup, podman.Process{Args: []string{"cat", "/proc/self/cgroup"}, Stdout: &stdout})
	s.must(err)
	s.contains(stdout.String(), filepath.Base(dir))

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
	s.contains(string(line[:n]), "33 99")
	if cancel(); !errors.Is(<-ended, context.Canceled) {
		t.Error("the program was not canceled")
	}
	s.run("builder", "podman rm -f c")
	await.Nil(t, "the container to be gone", func() error {
		_, err := podman.Exec(t.Context(), conmon, nil, podman.Process{Args: []string{"true"}})
		return lacks(fmt.Sprint(err), podman.ErrNotRunning.Error())
	})
}

func (s *sandbox) openTerminal() (primary, replica *os.File) {
	primary, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	s.must(err)
	s.Cleanup(func() { primary.Close() })
	fd := int(primary.Fd())
	n, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	s.must(errors.Join(err, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0), unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 33, Col: 99})))
	replica, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	s.must(err)
	return primary, replica
}
