package cli_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/test/machine"
	"github.com/supnode/supnode/test/process"
	"golang.org/x/sys/unix"
)

// launchedServer is a node that runs without the harness, for tests of supnode start itself: its
// signals, terminal, output and exit status.
type launchedServer struct {
	*process.Process
	server
}

// launchServer starts a cluster of one.
func launchServer(t *testing.T, more string, change ...func(*exec.Cmd)) *launchedServer {
	t.Helper()
	return newServer(t, machine.Addr(), fmt.Sprintf("[{name: n1, addr: %q}]", machine.Addr()), more, change...)
}

// newServer writes a config file for n1 and starts it.
func newServer(t *testing.T, admin, servers, more string, change ...func(*exec.Cmd)) *launchedServer {
	t.Helper()
	s := &launchedServer{server: server{t, admin, t.TempDir()}}
	file := filepath.Join(s.dir, "n1.yaml")
	text := fmt.Sprintf("node: {name: n1, data_dir: data, tags: {zone: a}}\ncluster:\n  servers: %s\nadmin: {listen: %q}\nexec: {enabled: true, allow: [/bin/*, /usr/**]}\n%s", servers, admin, more)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self, "start", "--config", file)
	cmd.Env = append(os.Environ(), asSupnode+"=1")
	for _, f := range change {
		f(cmd)
	}
	s.Process = process.Start(t, cmd)
	t.Cleanup(func() { t.Log(s.Said()) })
	return s
}

// pidOf returns the PID that a child wrote to a file.
func (s *launchedServer) pidOf(file string) int {
	s.t.Helper()
	var pid int
	s.Await("the pid of the command", func() error {
		b, err := os.ReadFile(file)
		if err == nil {
			_, err = fmt.Sscan(string(b), &pid)
		}
		return err
	})
	return pid
}

func alive(pid int) bool { return syscall.Kill(pid, 0) == nil }

func TestNodeRunsUntilSignaled(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	for _, sig := range []os.Signal{syscall.SIGTERM, syscall.SIGINT} {
		t.Run(sig.String(), func(t *testing.T) {
			s := launchServer(t, "log: {format: json}\n")
			s.Ready(s.admin)
			var first struct {
				Message  string `json:"@message"`
				Admin    string `json:"admin"`
				NodePort string `json:"node_port"`
				DataDir  string `json:"data_dir"`
			}
			line, _, _ := strings.Cut(s.Said(), "\n")
			if err := json.Unmarshal([]byte(line), &first); err != nil || first.Message != "starting node" || first.Admin != "http://"+s.admin ||
				first.DataDir != filepath.Join(s.dir, "data") || first.NodePort == "" {
				t.Errorf("the first line is %s (%v)", line, err)
			}
			manifest, pidFile := filepath.Join(s.dir, "pool.yaml"), filepath.Join(s.dir, "pid")
			if err := os.WriteFile(manifest, []byte("name: pool\nchildren:\n  - id: w1\n    behavior: exec\n    args: [{command: /bin/sh, args: [-c, 'echo $$ > "+pidFile+"; exec sleep 1000']}]\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			s.run(0, "sup", "start", "--watch", "0", manifest)
			pid := s.pidOf(pidFile)
			if out := s.run(0, "children", "list", "pool"); !strings.Contains(out, "w1  running  n1") {
				t.Errorf("%s", out)
			}
			if out := s.run(1, "sup", "start", manifest); !strings.Contains(out, "Supervisor already exists") {
				t.Errorf("%s", out)
			}
			s.run(0, "children", "start", "pool", "--id", "w2", "--", "/bin/sleep", "1000")
			s.run(0, "children", "restart", "pool", "w2")
			s.run(0, "children", "terminate", "pool", "w2")
			if out := s.run(0, "events"); !strings.Contains(out, "child_restarted        pool/w2 on n1") {
				t.Errorf("%s", out)
			}
			if out := s.run(0, "nodes", "list"); !strings.Contains(out, "n1    up      leader") {
				t.Errorf("%s", out)
			}
			if !alive(pid) {
				t.Error("the command is not running")
			}
			s.Leaves(sig)
			if alive(pid) {
				t.Error("the command outlived its node")
			}
		})
	}
}

// terminal opens a controlling terminal for a command.
func terminal(t *testing.T) (at func(*exec.Cmd), hangUp func() error) {
	t.Helper()
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { screen.Close() })
	n, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	keys, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { keys.Close() })
	return func(cmd *exec.Cmd) {
		cmd.Stdin, cmd.SysProcAttr = keys, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	}, screen.Close
}

func TestSIGHUPLeavesOnlyAfterTerminalCloses(t *testing.T) {
	t.Parallel()
	caught := make(chan os.Signal, 1) // otherwise, under nohup, the child would inherit an ignored SIGHUP
	signal.Notify(caught, syscall.SIGHUP)
	defer signal.Stop(caught)
	at, hangUp := terminal(t)
	daemon := func(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }
	for what, how := range map[string]func(*exec.Cmd){"a terminal": at, "no terminal": daemon} {
		t.Run(what, func(t *testing.T) {
			if what == "a terminal" {
				needHangups(t)
			}
			s := launchServer(t, "", how)
			s.Ready(s.admin)
			s.Signal(syscall.SIGHUP)
			s.Says("SIGHUP: reloading certificates, tokens and log level")
			want := "signal=hangup"
			if what == "a terminal" {
				s.ExpectExit()
				if err := hangUp(); err != nil {
					t.Fatal(err)
				}
			} else {
				s.Signal(syscall.SIGTERM)
				want = "signal=terminated"
			}
			if status := s.Ends(); status != 0 || !strings.Contains(s.Said(), "leaving the cluster; send a second signal to stop immediately: "+want) {
				t.Errorf("status %d\n%s", status, s.Said())
			}
		})
	}
}

// A child that does not stop delays a graceful leave. A second signal skips the wait.
func TestSecondSignalStopsAtOnce(t *testing.T) {
	t.Parallel()
	s := launchServer(t, "")
	s.Ready(s.admin)
	pidFile := filepath.Join(s.dir, "pid")
	manifest := filepath.Join(s.dir, "pool.json")
	if err := os.WriteFile(manifest, []byte(`{"name": "pool", "children": [{"id": "w1", "behavior": "exec", "shutdown_timeout": "infinity",
		"args": [{"command": "/bin/sh", "args": ["-c", "trap '' TERM; echo $$ > `+pidFile+`; while :; do sleep 0.1; done"]}]}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	s.run(0, "sup", "start", "--watch", "0", manifest)
	pid := s.pidOf(pidFile)
	s.Signal(syscall.SIGTERM)
	s.Says("leaving the cluster; send a second signal to stop immediately")
	if !alive(pid) {
		t.Error("the command was killed by the first signal")
	}
	began := time.Now()
	s.Leaves(syscall.SIGTERM)
	if took := time.Since(began); took > 15*time.Second {
		t.Errorf("it took %s, as if it had waited for shutdown_timeout", took)
	}
	if alive(pid) {
		t.Error("the command outlived its node")
	}
}

func TestAdminAddressInUseFailsCleanly(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	s := newServer(t, l.Addr().String(), fmt.Sprintf("[{name: n1, addr: %q}]", machine.Addr()), "")
	if got := s.Ends(); got != 1 || !strings.Contains(s.Said(), "admin.listen "+l.Addr().String()+" is in use by another process: stop it, or choose another port") {
		t.Errorf("status %d\n%s", got, s.Said())
	}
	if _, err := os.Stat(filepath.Join(s.dir, "data")); !os.IsNotExist(err) {
		t.Errorf("a data directory was created: %v", err)
	}
}

// A node stops on a signal even while it waits for another server.
func TestSignalAbortsPendingStart(t *testing.T) {
	t.Parallel()
	s := newServer(t, machine.Addr(), fmt.Sprintf("[{name: n1, addr: %q}, {name: n2, addr: %q}, {name: n3, addr: %q}]", machine.Addr(), machine.Addr(), machine.Addr()), "")
	s.Await("the words that it is not ready", func() error {
		res, err := http.Get("http://" + s.admin + "/readyz")
		if err != nil {
			return err
		}
		res.Body.Close()
		http.DefaultClient.CloseIdleConnections()
		if res.StatusCode != http.StatusServiceUnavailable {
			return errors.New(res.Status)
		}
		return nil
	})
	s.Signal(syscall.SIGTERM)
	if got := s.Ends(); got != 0 || !strings.Contains(s.Said(), "interrupted while starting") {
		t.Errorf("status %d\n%s", got, s.Said())
	}
}

// needHangups skips the test if a terminal still works after it was closed, as under gVisor.
func needHangups(t *testing.T) {
	at, hangUp := terminal(t)
	probe := exec.Command("true")
	at(probe)
	syscall.ForkLock.RLock() // a concurrent fork would keep the terminal open
	_ = hangUp()
	syscall.ForkLock.RUnlock()
	if probe.Run() == nil {
		t.Skip("needs a kernel that hangs up a closed terminal")
	}
}
