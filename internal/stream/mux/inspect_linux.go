package mux

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// inspect reports whether a TCP connection has failed and, if its peer has half-closed it, how long no
// data has moved.
func inspect(c net.Conn) (failed bool, idle time.Duration) {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return false, 0
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false, 0
	}
	_ = raw.Control(func(fd uintptr) { // a closed connection has ended anyway
		events := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
		if n, _ := unix.Poll(events, 0); n != 1 {
			return
		}
		failed = events[0].Revents&unix.POLLERR != 0
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			idle = time.Duration(min(info.Last_data_sent, info.Last_data_recv)) * time.Millisecond
		}
	})
	return failed, idle
}
