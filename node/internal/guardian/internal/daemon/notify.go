//go:build linux

package daemon

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// The guardian's half of sd_notify(3). It reads the sockets itself so that a message is always
// handled before the exit of its sender.

const (
	// maxNotifyMessage is systemd's limit too.
	maxNotifyMessage = 4096
	// maxNotifyReads bounds the messages read from a socket at once. It covers a full queue.
	maxNotifyReads = 1024
	// maxStatus limits the bytes kept of STATUS.
	maxStatus = 200
)

// merge adds a message to n and returns its MAINPID, or 0. Unknown and invalid assignments are ignored.
func merge(n *wire.Notification, message string) (mainPID int) {
	for line := range strings.SplitSeq(strings.TrimSuffix(message, "\x00"), "\n") {
		name, value, _ := strings.Cut(line, "=")
		number, err := strconv.ParseUint(value, 10, 64)
		timeout := time.Duration(min(number, uint64(wire.MaxNotifyTimeout/time.Microsecond))) * time.Microsecond
		switch {
		case line == "READY=1":
			n.Ready = true
		case line == "STOPPING=1":
			n.Stopping = true
		case line == "WATCHDOG=1":
			n.Keepalive = true
		case line == "WATCHDOG=trigger":
			n.Trigger = true
		case name == "STATUS":
			text := strings.ToValidUTF8(value[:min(len(value), maxStatus)], "")
			n.Status = new(strings.Join(strings.FieldsFunc(text, unicode.IsControl), " "))
		case err != nil:
		case name == "WATCHDOG_USEC":
			n.Watchdog = &timeout
		case name == "EXTEND_TIMEOUT_USEC":
			n.Extend = timeout
		case name == "ERRNO":
			n.Errno = new(int(number))
		case name == "MAINPID":
			mainPID = int(number)
		}
	}
	return mainPID
}

// notifySocket is the NOTIFY_SOCKET of a command.
type notifySocket struct {
	fd      int
	path    string // empty if the name is abstract
	user    *wire.User
	private bool               // its directory admits no other user, so every sender has it as a mount
	mainPID int                // announced by MAINPID, but not a child of the guardian yet
	pending *wire.Notification // queued and still open to merges, which bounds the queue
}

// openNotifySocket returns nil if the command needs no socket.
func (w *reaper) openNotifySocket(s *wire.Spawn) (*notifySocket, error) {
	if s.NotifySocket == "" {
		return nil, nil
	}
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	socket := &notifySocket{fd: fd, user: s.User}
	err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_PASSCRED, 1)
	if err == nil {
		err = unix.Bind(fd, &unix.SockaddrUnix{Name: s.NotifySocket})
	}
	if err == nil && s.NotifySocket[0] != '@' {
		dir, failed := os.Stat(filepath.Dir(s.NotifySocket))
		socket.path, socket.private = s.NotifySocket, failed == nil && dir.Mode()&0o077 == 0
		err = unix.Chmod(socket.path, 0o666) // the command may change its user; mayNotify checks every sender
	}
	if err == nil {
		err = unix.EpollCtl(w.notifyPoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)})
	}
	if err != nil {
		w.closeNotifySocket(socket)
		return nil, fmt.Errorf("create NOTIFY_SOCKET %s: %w", s.NotifySocket, err)
	}
	return socket, nil
}

func (w *reaper) closeNotifySocket(s *notifySocket) {
	if s != nil {
		delete(w.notifiers, s.fd)
		unix.Close(s.fd)
		if s.path != "" {
			_ = unix.Unlink(s.path)
		}
	}
}

// pollNotifySockets reads one message from each of a few sockets, so a flood cannot delay the fence.
func (w *reaper) pollNotifySockets() {
	var events [maxReceives]unix.EpollEvent
	n, _ := unix.EpollWait(w.notifyPoll, events[:], 0)
	for _, e := range events[:max(n, 0)] {
		if c := w.notifiers[int(e.Fd)]; c != nil {
			w.readNotifications(c, 1)
		}
	}
}

func (w *reaper) readNotifications(c *command, limit int) {
	// There is no room for descriptors, so the kernel closes them, which is what BARRIER=1 asks for.
	control := make([]byte, unix.CmsgSpace(unix.SizeofUcred))
	for range limit {
		n, controlSize, flags, _, err := unix.Recvmsg(c.notify.fd, w.buffer[:maxNotifyMessage], control, unix.MSG_CMSG_CLOEXEC)
		if err != nil {
			return
		}
		// Survivors can neither extend the stop nor become the main process.
		if c.state == waiting || flags&unix.MSG_TRUNC != 0 || !w.mayNotify(c, control[:controlSize]) {
			continue
		}
		if pid := merge(w.pendingNotification(c), string(w.buffer[:n])); pid > 0 {
			c.notify.mainPID = pid
			w.followMainPID(c)
		}
	}
}

// mayNotify accepts the command's processes and the users who control it anyway. The latter covers
// helpers that exit before their message is read.
func (w *reaper) mayNotify(c *command, control []byte) bool {
	messages, err := unix.ParseSocketControlMessage(control)
	if err != nil || len(messages) == 0 {
		return false
	}
	sender, err := unix.ParseUnixCredentials(&messages[0])
	if err != nil {
		return false
	}
	user := c.notify.user
	return c.notify.private || sender.Uid == 0 || int(sender.Uid) == os.Geteuid() || user != nil && sender.Uid == user.UID ||
		w.owner(int(sender.Pid)) == c
}

func (w *reaper) pendingNotification(c *command) *wire.Notification {
	if c.notify.pending == nil {
		c.notify.pending = &wire.Notification{ID: c.id}
		w.report(wire.Report{Notified: c.notify.pending})
	}
	return c.notify.pending
}

// followMainPID makes the process announced by MAINPID the main process. The guardian can only wait
// for its own children, so until the process is orphaned its root takes that role.
func (w *reaper) followMainPID(c *command) {
	root := proc.RootOf(c.notify.mainPID, os.Getpid())
	if root == 0 || root == c.pid || w.killed[c.pid] != 0 || w.rootOwner(root) != c {
		return
	}
	delete(w.leaders, c.pid)
	w.owners[c.pid] = c
	c.pid, c.adopted, w.leaders[root] = root, true, c
	w.pendingNotification(c).PID = root
}

// signalMain signals the main process of a running command.
func (w *reaper) signalMain(c *command, s unix.Signal) {
	if c.notify != nil && w.owner(c.notify.mainPID) == c {
		_ = unix.Kill(c.notify.mainPID, s)
	} else {
		_ = unix.Kill(c.pid, s)
	}
}

// group returns the process group of the main process.
func (c *command) group() int {
	if c.adopted {
		if group, err := unix.Getpgid(c.pid); err == nil && group > 1 && group != unix.Getpgrp() {
			return group
		}
	}
	return c.pid
}
