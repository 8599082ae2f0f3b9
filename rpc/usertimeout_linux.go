package rpc

import (
	"time"

	"golang.org/x/sys/unix"
)

// setUserTimeout closes a connection whose data stays unacknowledged or unread this long. Zero
// selects the kernel's default.
func setUserTimeout(fd int, d time.Duration) error {
	return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
}

// retransmitEarly keeps lost packets from outlasting an election timeout. By default, Linux waits at
// least 200 ms beyond the round trip and doubles the wait each time. The minimum can be set from
// Linux 6.15 on, and must exceed the 40 ms of a delayed ACK.
func retransmitEarly(fd int) {
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_THIN_LINEAR_TIMEOUTS, 1)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_RTO_MIN_US, 50_000)
}

// hungUp is the poll event for a peer that has closed its sending side.
const hungUp = unix.POLLRDHUP
