package supnodetest

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/testenv/selfconn"
	"github.com/supnode/supnode/internal/testenv/testcluster"
)

// VirtualTime runs f in a bubble of [testing/synctest]. Its clock begins on 1 January 2000, and jumps to the next
// timer whenever all goroutines wait. The clusters and local nodes that f starts use that clock for leases,
// timeouts, alarms and schedules. A test can therefore sleep for minutes, and does not depend on the speed of
// its machine. Other tests keep real time, even if they run in parallel.
//
// The rules of testing/synctest apply. f must not call t.Run or t.Parallel, and its goroutines must end. The clock
// stands still while a goroutine computes, or waits for a socket, a process or a sync.Mutex. The nodes thus cannot
// run commands, and a loop that sends messages must sleep between them.
func VirtualTime(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(testcluster.ExpireTimers)
		f(t)
	})
}

// memoryListeners numbers the addresses of listenInMemory.
var memoryListeners atomic.Uint32

// listenInMemory returns a listener that package client can reach until the test ends. It has a loopback
// address that real servers do not use.
func listenInMemory(t testing.TB) net.Listener {
	n := memoryListeners.Add(1)
	l := selfconn.Listen(&net.TCPAddr{IP: net.IPv4(127, 255, byte(n>>8), byte(n)), Port: 1})
	t.Cleanup(httpclient.DialInMemory(l.Addr().String(), l.Dial))
	return l
}
