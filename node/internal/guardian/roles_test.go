//go:build linux

package guardian

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
	"golang.org/x/sys/unix"
)

// The test binary also runs as the guardian and, depending on ROLE, as a node or a command.
func TestMain(m *testing.M) {
	os.Setenv("GORACE", "atexit_sleep_ms=0") // the race detector would delay each exit by a second
	RunIfGuardian()
	role, argument, _ := strings.Cut(os.Getenv("ROLE"), ":")
	switch role {
	case "":
		machine.KeepTempDirsInMemory() // init_timeout includes the creation of a log file
		// Each guardian has its own session, to which the kernel's autogroups give as much CPU time
		// as to all other tests together. Clusters in other packages would lose their leases.
		os.Exit(machine.RunAlone(m))
	case "masked": // re-execute with all signals blocked
		var all unix.Sigset_t
		for i := range all.Val {
			all.Val[i] = ^all.Val[i]
		}
		os.Unsetenv("ROLE")
		runtime.LockOSThread()
		panic(errors.Join(unix.PthreadSigmask(unix.SIG_SETMASK, &all, nil), syscall.Exec("/proc/self/exe", os.Args, os.Environ())))
	case "supnode":
		runNodeProcess()
	case "restarting":
		runRestarting(argument)
	case "old":
		execOnOldKernel(argument)
	case "successor":
		runSuccessor(argument)
	case "tick":
		tickInto(argument)
	case "listen":
		l, err := net.Listen("tcp", argument)
		if err == nil {
			conn, _ := l.Accept()
			fmt.Fprint(conn, "hello")
			conn.Close()
		}
		blockUntilKilled()
	case "notify":
		notifyOnce(argument)
	case "daemon": // double fork into a new session
		become("fork:"+argument, true)
		blockUntilKilled()
	case "daemon-and-leave":
		become("fork:"+argument, true)
	case "fork":
		become("tick:"+argument, true)
	}
}

// blockUntilKilled uses a timer, because without cgo the runtime ends a program that has nothing to wait for.
func blockUntilKilled() { time.Sleep(math.MaxInt64) }

// become starts this binary in another role; the caller may then exit.
func become(role string, setsid bool) {
	c := exec.Command("/proc/self/exe")
	c.Env = append(os.Environ(), "ROLE="+role)
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: setsid}
	if os.Getenv("BARE") != "" { // clear the environment
		c.Env = []string{"ROLE=" + role, "BARE=1"}
	}
	if err := c.Start(); err != nil {
		panic(err)
	}
}

// tickInto appends CLOCK_BOOTTIME to a file every millisecond and ignores stop signals.
func tickInto(path string) {
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	f, err := os.Create(path)
	if err != nil {
		panic(err)
	}
	fmt.Fprintln(f, os.Getpid())
	for range time.Tick(time.Millisecond) {
		fmt.Fprintln(f, boottime.Now())
	}
}

// notifyOnce sends READY=1 once the file exists, and then blocks.
func notifyOnce(file string) {
	for range time.Tick(time.Millisecond) {
		if _, err := os.Stat(file); err == nil {
			break
		}
	}
	conn, err := net.Dial("unixgram", os.Getenv("NOTIFY_SOCKET"))
	if err != nil {
		panic(err)
	}
	for _, message := range []string{"STATUS=nearly", "STATUS=up\nREADY=1", "STATUS=still up"} {
		if _, err := conn.Write([]byte(message)); err != nil {
			panic(err)
		}
	}
	blockUntilKilled()
}

// ticks returns a ticker's PID, last tick and tick count, or zeros if it has not started.
func ticks(path string) (pid int, last int64, count int) {
	f, err := os.Open(path)
	if err != nil {
		return 0, 0, 0
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		n, err := strconv.ParseInt(lines.Text(), 10, 64)
		if err != nil {
			continue
		}
		if pid == 0 {
			pid = int(n)
		} else {
			last, count = max(last, n), count+1
		}
	}
	return pid, last, count
}

// nodeConfig configures a nodeProcess. It is passed as JSON on stdin.
type nodeConfig struct {
	Dir       string
	NodeID    string
	TTL       time.Duration
	Fence     time.Duration
	Renew     time.Duration
	Isolation Isolation
	Cgroup    string // if set, each program gets its own cgroup below this one
	Old       bool   // simulate a kernel before 5.1
	Shared    bool   // use a mount namespace with shared propagation, as under systemd
	Programs  []Program

	user *syscall.Credential // nil = the test's
}

// runNodeProcess runs programs and renews their lease until it is killed. It prints its address and the
// guardian's PID, then one line per event, and appends each deadline to Dir/deadline.
func runNodeProcess() {
	var p nodeConfig
	if err := json.NewDecoder(os.Stdin).Decode(&p); err != nil {
		panic(err)
	}
	if p.Shared {
		if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SHARED, ""); err != nil {
			panic(err)
		}
	}
	lock, err := Acquire(context.Background(), p.Dir+"/guardian.lock", 5*time.Second)
	if err != nil {
		panic(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	events := make(chan agent.Event, 10_000)
	r, err := Start(Config{
		Node: "n1", NodeID: p.NodeID, DataDir: p.Dir, Lock: lock, Listener: listener.(*net.TCPListener),
		Allow: Allow{"/**"}, Isolation: p.Isolation, Cgroup: p.Cgroup,
	}, func(e agent.Event) { events <- e })
	if err != nil {
		panic(err)
	}
	if p.Cgroup != "" {
		r.confine = func(*sup.Limits, sup.Incarnation) (*cgroup.Group, error) {
			return r.cgroups.Create("any", sup.Limits{})
		}
	}
	fmt.Println(listener.Addr(), r.guardian.process.Pid)
	deadlines, err := os.Create(p.Dir + "/deadline")
	if err != nil {
		panic(err)
	}
	session := sup.Session{Gen: 1, Seq: 1}
	renew := func() {
		deadline := boottime.Now() + int64(p.TTL)
		fmt.Fprintln(deadlines, deadline)
		r.Lease(agent.Lease{Session: session, Deadline: deadline, Fence: int64(p.Fence)})
	}
	renew()
	for i, program := range p.Programs {
		r.Spawn(spawnOf(session, fmt.Sprintf("c%d", i), uint64(i+1), program))
	}
	again := time.Tick(p.Renew)
	for {
		select {
		case <-again:
			renew()
		case e := <-events:
			fmt.Printf("%T %+v\n", e, e)
		}
	}
}

func spawnOf(s sup.Session, child string, index uint64, p Program) agent.Spawn {
	args, err := json.Marshal(p)
	if err != nil {
		panic(err)
	}
	return agent.Spawn{Spawn: lease.Spawn{
		Session: s, Key: sup.Key{Supervisor: "pool", Child: sup.ChildID(child)}, Inc: sup.Incarnation{Gen: 1, Index: index},
		Behavior: "exec", Args: []json.RawMessage{args}, InitTimeout: int64(30 * time.Second), ShutdownTimeout: int64(5 * time.Second),
	}}
}

func alive(pid int) bool {
	s, there := proc.ReadStat(pid)
	return there && s.State != 'Z' && s.State != 'X'
}
