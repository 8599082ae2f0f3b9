package rpc

import (
	"time"

	"golang.org/x/sys/unix"
)

// setUserTimeout closes a connection whose data stays unacknowledged this long. Zero selects the
// kernel's default.
func setUserTimeout(fd int, d time.Duration) error {
	return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_RXT_CONNDROPTIME, int(d.Seconds()))
}

// retransmitEarly is only implemented on Linux.
func retransmitEarly(int) {}

// hungUp is the poll event for a peer that has closed its sending side.
const hungUp = unix.POLLHUP
