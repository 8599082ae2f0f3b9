package daemon

import (
	"context"
	"errors"
	"io"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/cli/config"
	"github.com/supnode/supnode/node/agent/guardian"
	"golang.org/x/sys/unix"
)

// When supnode dies, systemd kills the guardian too, and processes that have left the unit's cgroup
// survive until Sweep runs in ExecStopPost. A closed node port tells the leader that the commands
// are dead (P0), so systemd's file descriptor store keeps the port open until then.

const (
	sweepTimeout = 30 * time.Second
	// storedPort is the name of the node port in the file descriptor store.
	storedPort = "supnode-port"
	// firstPassedFD is the first descriptor that systemd passes to a process.
	firstPassedFD = 3
)

// Sweep kills the processes that exited nodes have left on this host.
func Sweep(ctx context.Context, logOutput io.Writer) error {
	log := newLogger(config.Log{Level: "info"}, logOutput)
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()
	killed, err := guardian.Sweep(ctx)
	if killed > 0 {
		log.Warn("killed processes left by an exited node", "processes", killed)
	}
	if err == nil {
		(&service{log: log}).releasePort()
	}
	return err
}

// hasFDStore reports whether the unit has a file descriptor store.
func hasFDStore() bool {
	size, _ := strconv.Atoi(os.Getenv("FDSTORE"))
	return size > 0 && os.Getenv("NOTIFY_SOCKET") != ""
}

// storePort gives systemd a duplicate of the node's listening socket.
func storePort(port syscall.Conn, log hclog.Logger) {
	if !hasFDStore() {
		return
	}
	if err := notifyWithFile("FDSTORE=1\nFDNAME="+storedPort, port); err != nil {
		log.Warn("cannot store the node port in systemd", "error", err)
	}
}

// releasePort undoes storePort. It also closes the duplicate that this process inherits if the
// previous one was not followed by a sweep.
func (s *service) releasePort() {
	if !hasFDStore() {
		return
	}
	s.notify("FDSTOREREMOVE=1\nFDNAME=" + storedPort)
	for i, name := range strings.Split(os.Getenv("LISTEN_FDNAMES"), ":") {
		if name == storedPort && os.Getenv("LISTEN_PID") == strconv.Itoa(os.Getpid()) {
			unix.Close(firstPassedFD + i)
		}
	}
}

func notifyWithFile(state string, file syscall.Conn) error {
	raw, err := file.SyscallConn()
	if err != nil {
		return err
	}
	socket, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	manager := &unix.SockaddrUnix{Name: os.Getenv("NOTIFY_SOCKET")}
	failed := raw.Control(func(fd uintptr) { err = unix.Sendmsg(socket, []byte(state), unix.UnixRights(int(fd)), manager, 0) })
	return errors.Join(err, failed)
}
