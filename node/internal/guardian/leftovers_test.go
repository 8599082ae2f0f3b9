//go:build linux

package guardian

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"uuid"

	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/runrecord"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

// nobody returns unprivileged credentials, or nil if the test cannot change its user.
func nobody() *syscall.Credential {
	if !machine.CanUseOtherUsers() {
		return nil
	}
	return &syscall.Credential{Uid: 65534, Gid: 65534}
}

// dirOf creates a temporary directory owned by user.
func dirOf(t *testing.T, user *syscall.Credential) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "supnode-guardian")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if user != nil {
		if err := os.Chown(dir, int(user.Uid), int(user.Gid)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// capable copies the test binary and, as root, gives it a file capability. Its processes then hide
// their environment and lose their parent death signal.
func capable(t *testing.T, dir string) string {
	t.Helper()
	path := filepath.Join(dir, "capable")
	from, err := os.Open(testBinary())
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	to, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o755)
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.Copy(to, from)
	if err := errors.Join(err, to.Close()); err != nil {
		t.Fatalf("cannot copy the test binary to %s: %v", path, err)
	}
	if os.Geteuid() == 0 { // VFS_CAP_REVISION_2, effective: CAP_NET_BIND_SERVICE
		attribute := []byte{1, 0, 0, 2, 0, 4, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0}
		if err := unix.Setxattr(path, "security.capability", attribute, 0); err != nil {
			t.Skip("needs CAP_SETFCAP and a file system with file capabilities: ", err)
		}
	}
	return path
}

// runSuccessor kills the leftovers of a previous run, as a starting node does.
func runSuccessor(argument string) {
	dir, id, _ := strings.Cut(argument, " ")
	ctx, cancel := context.WithTimeout(context.Background(), await.Timeout)
	defer cancel()
	killed, err := KillLeftovers(ctx, id, FormerNodes(dir)...)
	fmt.Print(killed, " ", err)
}

// killBoth kills supnode and its guardian without letting the guardian clean up.
func (l *nodeProcess) killBoth() {
	_ = syscall.Kill(l.guardian, syscall.SIGSTOP)
	l.kill()
	_ = syscall.Kill(l.guardian, syscall.SIGKILL)
	await.True(l.t, "both are gone", func() bool { return !alive(l.guardian) && !alive(l.process.Process.Pid) })
}

// An unprivileged node finds all processes that survived its predecessor and guardian (P1, I1).
func TestRestartKillsAllLeftovers(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	for _, emptied := range []bool{false, true} {
		t.Run(fmt.Sprint("data directory emptied ", emptied), func(t *testing.T) {
			user := nobody()
			dir := dirOf(t, user)
			binary := capable(t, dir)
			var programs []Program
			var files []string
			add := func(name string, command ...string) {
				file := filepath.Join(dir, name)
				files = append(files, file)
				for i, word := range command {
					command[i] = strings.ReplaceAll(strings.ReplaceAll(word, "FILE", file), "BINARY", binary)
				}
				programs = append(programs, Program{Command: command[0], Args: command[1:], Env: map[string]string{"ROLE": "tick:" + file}})
			}
			add("direct", binary)
			add("bare", "/bin/sh", "-c", "env -i ROLE=tick:FILE BINARY & exec sleep 1000")
			add("left", "/bin/sh", "-c", "sh -c 'env -i ROLE=tick:FILE BINARY &'; exec sleep 1000")
			add("session", "/bin/sh", "-c", "env -i ROLE=tick:FILE setsid BINARY & exec sleep 1000")
			data := filepath.Join(dir, "data")
			if err := os.Mkdir(data, 0o777); err != nil {
				t.Fatal(err)
			}
			if err := os.Chmod(data, 0o777); err != nil {
				t.Fatal(err)
			}
			l := startNodeProcess(t, nodeConfig{Dir: data, Programs: programs, user: user})
			var pids []int
			for _, f := range files {
				pids = append(pids, waitTicks(t, f))
			}
			l.killBoth()
			id := l.nodeID
			if emptied {
				id = uuid.NewV4().String()
				for _, name := range []string{"guardian.lock", "deadline"} {
					if err := os.Remove(filepath.Join(data, name)); err != nil {
						t.Fatal(err)
					}
				}
			}

			c := exec.Command("/proc/self/exe")
			c.Env = append(os.Environ(), "ROLE=successor:"+data+" "+id)
			c.SysProcAttr = &syscall.SysProcAttr{Credential: user}
			if out, err := c.Output(); err != nil || !strings.HasSuffix(string(out), " <nil>") {
				t.Errorf("the successor: %s %v", out, err)
			}
			for i, pid := range pids {
				if alive(pid) {
					t.Errorf("%s survived the restart", files[i])
					_ = syscall.Kill(pid, syscall.SIGKILL)
				}
			}
		})
	}
}

// A stale run record is removed only after its processes are killed.
func TestRunRecordOutlivesLeftovers(t *testing.T) {
	p, file := ticker(t.TempDir(), "daemon")
	l := startNodeProcess(t, nodeConfig{Programs: []Program{p}})
	pid := waitTicks(t, file)
	l.killBoth()
	n, err := writeRunRecord(l.dir, uuid.NewV4().String())
	if err != nil {
		t.Fatal(err)
	}
	defer n.Remove()
	if former := FormerNodes(l.dir); alive(pid) || len(former) > 0 {
		t.Errorf("command alive = %v; previous nodes: %v", alive(pid), former)
	}
}

// The guardian of a killed node removes the node's files outside the data directory.
func TestKilledNodeLeavesNoFiles(t *testing.T) {
	l := startNodeProcess(t, nodeConfig{})
	found := func() (paths []string) {
		for _, dir := range runrecord.Dirs() {
			all, _ := filepath.Glob(filepath.Join(dir, "*"+l.nodeID+"*"))
			paths = append(paths, all...)
		}
		return paths
	}
	if len(found()) != 1 {
		t.Fatalf("found %v, want only the run record", found())
	}
	socketDir := runrecord.Read(found()[0]).SocketDir()
	if err := os.MkdirAll(socketDir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(socketDir, "socket"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	l.kill()
	await.True(t, "its guardian is gone", func() bool { return !alive(l.guardian) })
	if left := found(); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}

// A node whose main thread has exited counts as gone, even if other threads remain.
func TestExitingNodeCountsAsGone(t *testing.T) {
	dir, id := t.TempDir(), uuid.NewV4().String()
	c := exec.Command("/proc/self/exe")
	c.Env = append(os.Environ(), "ROLE=ending:"+dir+" "+id)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = c.Process.Kill()
		_ = c.Wait()
		for _, n := range runrecord.Stale(dir) {
			n.Remove()
		}
	}()
	await.True(t, "the main thread exits", func() bool { s, _ := proc.ReadStat(c.Process.Pid); return s.State == 'Z' && !s.Dead() })
	if former := FormerNodes(dir); len(former) != 1 || former[0] != id {
		t.Errorf("former nodes: %v", former)
	}
}

// The role "ending" writes a run record and exits only its main thread, on which init runs.
func init() {
	argument, is := strings.CutPrefix(os.Getenv("ROLE"), "ending:")
	if !is {
		return
	}
	dir, id, _ := strings.Cut(argument, " ")
	if _, err := writeRunRecord(dir, id); err != nil {
		panic(err)
	}
	_, _, _ = syscall.Syscall(syscall.SYS_EXIT, 0, 0, 0)
}

// An embedding program keeps its own children when the guardian dies, and adopts no orphans.
func TestCleanupSparesOwnChildren(t *testing.T) {
	r := newRig(t)
	r.waitStarted(r.shell("exec sleep 1000"))
	orphan := filepath.Join(r.dir, "orphan")
	own := exec.Command("/bin/sh", "-c", `setsid sleep 1000 & echo $! > `+orphan+`; exit 7`)
	if err := own.Run(); err == nil || err.Error() != "exit status 7" {
		t.Errorf(`the node's own child ended with %v, want "exit status 7"`, err)
	}
	var left int
	text, _ := os.ReadFile(orphan)
	if _, err := fmt.Sscan(string(text), &left); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Kill(left, syscall.SIGKILL) }()
	if s, there := proc.ReadStat(left); !there || s.Parent == os.Getpid() {
		t.Errorf("the orphan was killed or adopted by this process: %+v", s)
	}
	child := exec.Command("/bin/sleep", "1000")
	child.Env, child.SysProcAttr = []string{}, &syscall.SysProcAttr{Setsid: true}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}

	g := r.guardianPID(0)
	_ = syscall.Kill(g, syscall.SIGKILL)
	r.guardianPID(g)
	if !alive(child.Process.Pid) || !alive(left) {
		t.Error("cleanup killed a child of the embedding program")
	}
	_ = child.Process.Signal(syscall.SIGTERM)
	if err := child.Wait(); err == nil || err.Error() != "signal: terminated" {
		t.Errorf("Wait returned %v, want SIGTERM", err)
	}
}

// The first process of a sandbox can start within the first clock tick.
func TestProcessWithoutStartTimeIsNoLeftover(t *testing.T) {
	bystander := exec.CommandContext(t.Context(), "sleep", "1000")
	if err := bystander.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = bystander.Wait() })
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/stat", []byte("1 (sleep) S"+strings.Repeat(" 0", 49)), 0o644); err != nil {
		t.Fatal(err)
	}
	withStat := []string{"--mount", "sh", "-c", `mount --bind "$0" "$1" && exec "$2"`, dir + "/stat", proc.Path(bystander.Process.Pid, "stat")}
	machine.NeedCommand(t, "CAP_SYS_ADMIN for a mount in /proc", "unshare", append(withStat, "true")...)

	successor := exec.Command("unshare", append(withStat, testBinary())...)
	successor.Env = append(os.Environ(), "ROLE=successor:"+dir+" "+uuid.NewV4().String())
	out, err := successor.CombinedOutput()
	switch {
	case err != nil || !strings.HasSuffix(string(out), " <nil>"):
		t.Errorf(`the successor printed %q and ended with %v, want a last word of "<nil>" and no error`, out, err)
	case !alive(bystander.Process.Pid):
		t.Errorf("the process without a start time is dead after the successor printed %q, want it alive", out)
	}
}
