package proc

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
)

func TestProcessesAreFoundByParentAndByFolder(t *testing.T) {
	dir := t.TempDir()
	cmd := exec.Command("sh", "-c", "sleep 100 & wait")
	cmd.Env = append(os.Environ(), "A_FOLDER="+dir)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	var below []Process
	await.True(t, "the shell and its sleep", func() bool {
		kids, _ := Children(os.Getpid())
		below, _ = Descendants(cmd.Process.Pid)
		of, _ := Of(dir)
		return slices.ContainsFunc(kids, func(p Process) bool { return p.PID == cmd.Process.Pid }) && len(below) == 1 &&
			below[0].Comm == "sleep" && below[0].PPID == cmd.Process.Pid && len(of) == 2
	})
	p, err := os.FindProcess(below[0].PID)
	if err != nil {
		t.Fatal(err)
	}
	p.Kill()
	cmd.Process.Kill()
	cmd.Wait()
	await.True(t, "both processes to exit", func() bool { of, _ := Of(dir); return len(of) == 0 })
	if _, ok := Get(cmd.Process.Pid); ok {
		t.Error("a process that was waited for is still seen")
	}
}

func TestZombieIsGone(t *testing.T) {
	cmd := exec.Command("true")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	await.True(t, "a zombie", func() bool { p, ok := Get(cmd.Process.Pid); return ok && p.Gone() })
}

func TestListenersAndTheirOwner(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := l.Addr().(*net.TCPAddr).Port
	if got, err := Listening(port, 1); err != nil || !slices.Equal(got, []int{port}) {
		t.Errorf("listening: %v %v, want %d", got, err, port)
	}
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	mine, err := SocketsOf(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	all, err := Sockets()
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(all, func(s Socket) bool { return s.RemotePort == port && s.State == Established && mine[s.Inode] }) {
		t.Error("this process's own connection is not seen as its own")
	}
	c.Close()
	l.Close()
	if got, err := Listening(port); err != nil || len(got) != 0 {
		t.Errorf("listening after the close: %v %v", got, err)
	}
}

func TestWaitedOnlyRises(t *testing.T) {
	before, ok := Waited()
	if !ok {
		t.Skip("this kernel has no pressure stall information")
	}
	if after, ok := Waited(); !ok || after < before {
		t.Errorf("%v %v after %v", after, ok, before)
	}
}

func TestNetlinkAndProcDescribeASocketAlike(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	expect.NoError(t, err)
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	expect.NoError(t, err)
	defer conn.Close()
	fromNetlink, err := socketsFromNetlink()
	if err != nil {
		t.Skip("needs a kernel with sock_diag: ", err)
	}
	local, remote := conn.LocalAddr().(*net.TCPAddr).Port, l.Addr().(*net.TCPAddr).Port
	i := slices.IndexFunc(fromNetlink, func(s Socket) bool { return s.LocalPort == local && s.RemotePort == remote })
	if i < 0 || fromNetlink[i].State != Established || fromNetlink[i].Inode == 0 {
		t.Fatalf("no established connection from port %d to %d is in %v", local, remote, fromNetlink)
	}
	accepted, err := l.Accept()
	expect.NoError(t, err)
	defer accepted.Close()
	if found, err := lookUp(conn.LocalAddr().(*net.TCPAddr), l.Addr().(*net.TCPAddr)); !slices.Equal(found, fromNetlink[i:i+1]) {
		t.Errorf("the lookup found %v (%v), want %+v", found, err, fromNetlink[i])
	}
	if got := Dialer(accepted); got != fromNetlink[i].Inode {
		t.Errorf("the dialer has the inode %d, want %d", got, fromNetlink[i].Inode)
	}
	// A read of /proc can miss a socket while other processes close theirs.
	await.True(t, fmt.Sprintf("/proc to show %+v", fromNetlink[i]), func() bool {
		fromProc, err := socketsFromProc()
		expect.NoError(t, err)
		return slices.Contains(fromProc, fromNetlink[i])
	})
}
