package rpc

import (
	"time"

	"golang.org/x/sys/unix"
)

// setUserTimeout ends a connection whose peer acknowledges nothing for so long; 0 = as the kernel likes.
func setUserTimeout(fd int, d time.Duration) error {
	return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_RXT_CONNDROPTIME, int(d.Seconds()))
}

// retransmitEarly is only implemented on Linux.
func retransmitEarly(int) {}

// hungUp is what poll says of a socket whose peer sends nothing any more.
const hungUp = unix.POLLHUP
