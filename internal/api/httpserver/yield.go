package httpserver

import (
	"net"
	"runtime"
)

// acceptBatch is the number of connections that are accepted before their goroutines get to run.
const acceptBatch = 8

// yieldingListener keeps a burst of connections in the kernel's queue rather than in Go's run queue, where Raft and
// the renewals of leases would wait behind all of them. Only one goroutine may call Accept.
type yieldingListener struct {
	net.Listener
	accepted uint
}

func (l *yieldingListener) Accept() (net.Conn, error) {
	if l.accepted++; l.accepted%acceptBatch == 0 {
		runtime.Gosched()
	}
	return l.Listener.Accept()
}
